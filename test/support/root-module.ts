import type { INestApplicationContext, OnApplicationShutdown } from '@nestjs/common';
import { cleanUp } from './clean-up.js';

/** The root module of the apps that test helpers start. It records whether the app has been closed. */
export class RootModule implements OnApplicationShutdown {
  isClosed = false;

  onApplicationShutdown(): void {
    this.isClosed = true;
  }
}

/** Closes an app after the test, unless the test has closed it. */
export function closeLater(app: INestApplicationContext, close = () => app.close()): void {
  cleanUp(() => app.get(RootModule).isClosed || close());
}
