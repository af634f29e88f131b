// Node loads this file first, because Sentry instruments packages as they are imported.
import { init, nestIntegration } from '@sentry/nestjs';
import { startCollector } from '../../support/telemetry-collector.js';

export const collector = await startCollector();

init({
  dsn: `${collector.url.replace('//', '//key@')}/1`,
  integrations: [nestIntegration({ monitorCronJobs: true })],
});
