import TestRunner from 'jest-runner';
import { needsRedis } from './needs-redis.mjs';

/** If global-setup.ts found no server, runs only the specs that need none. global-teardown.ts then fails the run. */
export default class SpecRunner extends TestRunner {
  runTests(specs, ...rest) {
    const missing = globalThis.missingRedis;
    if (missing === undefined) return super.runTests(specs, ...rest);

    const runnable = specs.filter(({ path }) => !needsRedis(path));
    missing.specsLeftOut = specs.length - runnable.length;
    return super.runTests(runnable, ...rest);
  }
}
