/** Reports an event to the checks. */
export const report = (event) => process.connected && process.send(event);

const doors = new Map();

function doorOf(name) {
  if (!doors.has(name)) {
    const door = {};
    door.opened = new Promise((resolve) => (door.open = resolve));
    doors.set(name, door);
  }
  return doors.get(name);
}

process.on('message', ({ open }) => open && doorOf(open).open());

/** Work under a lock. It goes on until the checks let all work with this name end. */
export async function work(name) {
  report({ event: 'entered', name });
  await doorOf(name).opened;
  report({ event: 'finished', name });
  return { worked: name };
}
