const STATES = { up: 'is up', silent: 'does not respond', frozen: 'is frozen', down: 'died, restarting' };

let firstLine; // The first log line that the page shows. If it changes, the log belongs to a new sale.

export function drawProcesses(processes) {
  const items = [...processes].sort().map(([name, state]) => item(name, state));
  replace(document.querySelector('#processes'), items);
}

/** Appends new lines only, so that a screen reader reads no sentence twice. */
export function drawLog(log) {
  const list = document.querySelector('#log');
  if (log[0] !== firstLine) list.replaceChildren();
  firstLine = log[0];
  for (const { after, text } of log.slice(list.children.length)) {
    const line = document.createElement('li');
    const time = document.createElement('time');
    time.textContent = `${(after / 1_000).toFixed(1)} s`;
    line.append(time, text);
    list.append(line);
  }
}

function item(name, state) {
  const element = document.createElement('li');
  element.dataset.state = state;
  element.textContent = `${name} ${STATES[state]}`;
  return element;
}

function replace(list, items) {
  const isSame =
    items.length === list.children.length && items.every((each, index) => each.isEqualNode(list.children[index]));
  if (!isSame) list.replaceChildren(...items);
}
