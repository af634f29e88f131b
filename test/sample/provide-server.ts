// Prints the server that it gets with the cache in the given folder.
import { provideRedisServer } from '../../sample/demo/redis/provide-redis-server.js';
import { ServerCache } from '../../sample/demo/redis/server-cache.js';

console.log(`Server: ${provideRedisServer({ cache: new ServerCache(process.argv[2]) }).binary}`);
