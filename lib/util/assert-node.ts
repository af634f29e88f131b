// npm only warns about an unsupported Node version, so check it here. The check runs on import, because decorators
// already run while the app's modules load. It tests for the newest method that the package uses instead of the version
// number, so that other runtimes can pass too.
if (!('getOrInsert' in Map.prototype)) {
  throw new Error(`nestjs-redis-lock needs Node.js 26 or later, but this is ${process.version}. Update Node.js.`);
}
