// Runs the test that docs/jobs.md shows.
import '../../sample/recipes/nightly-job/nightly-export.e2e-spec.js';
