export default async function globalTeardown() {
  await Promise.all(globalThis.sharedRedis.map((server) => server.stop()));
}
