export default { test: { testTimeout: 120_000, server: { deps: { inline: ['nestjs-redis-lock'] } } } };
