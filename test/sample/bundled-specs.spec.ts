// Runs the sample's own specs.
import { startRedis } from '../support/redis-server.js';

// The app reads REDIS_URL when it is imported.
process.env.REDIS_URL = (await startRedis()).url;

await import('../../sample/src/shop/delivery.service.spec.js');
await import('../../sample/test/shop.e2e-spec.js');
