// Runs the test that docs/testing.md shows.
import '../../sample/recipes/nightly-job/nightly-export.e2e-spec.js';
