// npm only warns of an unsupported Node. Decorators run during the app's imports, so this check has to run earlier still.
// It detects Node 26 by the newest method that the package uses, so that other runtimes can pass too.
if (!('getOrInsert' in Map.prototype)) {
  throw new Error(`nestjs-redis-lock needs Node.js 26 or later, but this is ${process.version}. Update Node.js.`);
}
