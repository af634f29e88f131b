// Prints the path of the server that `provideRedisServer()` returns. The argument is the cache folder.
import { provideRedisServer } from '../../tools/redis-server/provide-redis-server.js';
import { ServerCache } from '../../tools/redis-server/server-cache.js';

console.log(`Server: ${provideRedisServer({ cache: new ServerCache(process.argv[2]) }).binary}`);
