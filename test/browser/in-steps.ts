import type { BrowserContext, Locator, Page } from 'playwright-core';
import { eventually } from '../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';

/** Runs in the page before its own scripts. While the gate is closed, the sample's events queue up in `held`. */
const GATE = /* js */ `
  let held;

  globalThis.EventSource = class extends EventSource {
    set onmessage(listener) {
      super.onmessage = (message) => (held === undefined ? listener(message) : held.push(() => listener(message)));
    }
  };

  globalThis.gate = {
    close() {
      held = [];
    },
    async passOne() {
      held.shift()?.();
      await new Promise(requestAnimationFrame);
    },
    open() {
      for (const pass of held) pass();
      held = undefined;
    },
  };
`;

/** Prepares the pages that this context opens from now on for `inSteps()`. */
export async function allowSteps(context: BrowserContext): Promise<void> {
  await context.addInitScript(`{${GATE}}`);
}

/**
 * A sale is over in seconds, so a slow browser can miss what the page shows in the middle of it. While `work` runs, the
 * sample goes on at its own speed, but the page only gets events that `stepUntil()` passes. So the page stays as it
 * is until the next call. Afterwards it catches up.
 */
export async function inSteps<Result>(
  page: Page,
  work: (stepUntil: (wanted: Locator) => Promise<void>) => Promise<Result>,
): Promise<Result> {
  const stepUntil = async (wanted: Locator): Promise<void> => {
    const passOneUnlessShown = async (): Promise<boolean> => {
      if (await wanted.isVisible()) return true;
      await page.evaluate('gate.passOne()');
      return false;
    };

    await eventually(passOneUnlessShown, HANG_TIMEOUT_MS).catch((cause: unknown) => {
      throw new Error(`No event made the page show ${wanted.toString()}.`, { cause });
    });
  };

  await page.evaluate('gate.close()');
  try {
    return await work(stepUntil);
  } finally {
    await page.evaluate('gate.open()');
  }
}
