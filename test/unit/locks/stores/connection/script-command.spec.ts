import { describe, expect, it } from '@jest/globals';
import type { Command } from '../../../../../lib/locks/stores/connection/command.interface.js';
import { runScript } from '../../../../../lib/locks/stores/connection/script-command.js';
import type { Script } from '../../../../../lib/locks/stores/connection/script.interface.js';
import { EXCHANGE_REPORTS } from '../../../../../lib/locks/stores/scripts/exchange-reports.script.js';
import { GREET } from '../../../../../lib/locks/stores/scripts/greet.script.js';
import { INSPECT } from '../../../../../lib/locks/stores/scripts/inspect.script.js';
import { LIST_GIVE_UPS } from '../../../../../lib/locks/stores/scripts/list-give-ups.script.js';
import { NOTE_GIVE_UPS } from '../../../../../lib/locks/stores/scripts/note-give-ups.script.js';
import { RECLAIM } from '../../../../../lib/locks/stores/scripts/reclaim.script.js';
import { RELEASE } from '../../../../../lib/locks/stores/scripts/release.script.js';
import { RENEW } from '../../../../../lib/locks/stores/scripts/renew.script.js';
import { REVOKE } from '../../../../../lib/locks/stores/scripts/revoke.script.js';
import { readLuaScripts } from '../../../../package/surface/lua-scripts.js';

const SKIPPING: readonly Script[] = [
  ...[EXCHANGE_REPORTS, GREET, INSPECT, LIST_GIVE_UPS, NOTE_GIVE_UPS, RECLAIM, RELEASE, RENEW, REVOKE],
  ...[RELEASE.inGrace as Script, RENEW.inGrace as Script],
];

/** The scripts whose replies wait for the master check. `RENEW_QUANTUM` is named like `RENEW`, but issues tokens. */
const waiting = ((await readLuaScripts()) as readonly Script[]).filter((script) => !SKIPPING.includes(script));

function commandFor(script: Script): Promise<Command> {
  return new Promise((send) => {
    void runScript({ send }, { script, keys: [], args: [], decode: (reply) => reply });
  });
}

describe('the check of the master behind Sentinel', () => {
  it.each([...SKIPPING])('does not delay the reply to $name', async (script) => {
    expect((await commandFor(script)).script?.skipsMasterCheck).toBe(true);
  });

  it.each(waiting)('delays the reply to $name', async (script) => {
    expect((await commandFor(script)).script?.skipsMasterCheck).toBe(false);
  });
});
