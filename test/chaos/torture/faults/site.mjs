/** How long clients may need to connect again. */
export const RECONNECT_MS = 300;

/** How long a fault lasts, in percent of its usual length. */
const LENGTHS = [20, 200];

/** Builds the `Site` that a harness fault strikes, with a random factor for the fault's duration. */
export function siteOf({ server, random }) {
  const length = random.between(...LENGTHS) / 100;
  return { name: server.name, topology: server.topology, scaled: (ms) => Math.round(ms * length) };
}
