// Runs the sample's own specs. The app reads REDIS_URL when it is imported.
process.env.REDIS_URL = process.env.TEST_REDIS_URL;

await import('../../sample/src/shop/delivery.service.spec.js');
await import('../../sample/test/shop.e2e-spec.js');
