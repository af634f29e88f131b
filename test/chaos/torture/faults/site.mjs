/** How long clients may need to connect again. */
export const RECONNECT_MS = 300;

/** How long a fault lasts, in percent of its usual length. */
const LENGTHS = [20, 200];

/** What a fault needs, except the server that it strikes. */
export function siteOf({ server, random }) {
  const length = random.between(...LENGTHS) / 100;
  return { name: server.name, topology: server.topology, scaled: (ms) => Math.round(ms * length) };
}
