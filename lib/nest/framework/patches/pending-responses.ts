import { realSleep } from '../../../util/time/real-time.js';
import type { WaitGroup } from '../../../util/wait-group.js';

/** How long to wait for pending requests to finish. It is enough to reject a waiter or to release a lock. */
const RESPONSE_TIMEOUT_MS = 500;

/**
 * Extra time for the responses to be sent, which Nest does not report. RabbitMQ has to confirm each response, and TCP
 * may delay that by 40 ms each way.
 */
const SEND_MS = 200;

/**
 * Awaits `drain`, then gives pending microservice requests time to respond before Nest closes the transports. A
 * response after that is lost, and in Nest 10 and 11 its unhandled rejection can crash the process.
 */
export async function drainAndRespond(requests: WaitGroup, drain?: () => Promise<void>): Promise<void> {
  const hadRequests = requests.count > 0;
  await drain?.();
  if (!hadRequests) return;

  await realSleep(RESPONSE_TIMEOUT_MS, requests.wait());
  await waitForSending();
}

/** Gives Nest the time to send the responses of handlers that have just returned. */
export function waitForSending(): Promise<void> {
  return realSleep(SEND_MS);
}
