import { setTimeout as sleep } from 'node:timers/promises';
import { deadlineOf, now } from '../../harness/clock.mjs';
import { pickVictim, STORED_PREFIX } from '../keys.mjs';
import { COMPARE_AND_DELETE } from './compare-and-delete.mjs';

let holders = 0;

async function holdFromOutside({ server, history, random, keyCount }) {
  const key = pickVictim(random, keyCount);
  const ttl = random.between(200, 1_000);
  const stay = random.between(0, ttl);
  holders += 1;
  const value = `foreign ${holders}`;
  return server.use(async (client) => {
    const sentAt = now();
    const reply = await client.set(STORED_PREFIX + key, value, 'PX', ttl, 'NX');
    const begin = now();
    if (reply === null) return false;
    await sleep(stay);
    const heldUntil = Math.min(deadlineOf(sentAt, ttl), now());
    if (heldUntil > begin) history.foreign({ id: value, keys: [key], ttl, begin, heldUntil });
    await client.eval(COMPARE_AND_DELETE, 1, STORED_PREFIX + key, value);
    return true;
  });
}

async function deleteFromOutside({ server, history, random, keyCount }) {
  const key = pickVictim(random, keyCount);
  return server.use(async (client) => {
    const from = now();
    let deleted;
    try {
      deleted = await client.del(STORED_PREFIX + key);
    } finally {
      // Without a reply, `DEL` may still have run. It cannot run later than now, because the connection is closed.
      history.loss({ keys: [key], from, to: now(), isTrusted: deleted !== undefined });
    }
    return deleted === 1;
  });
}

export const FROM_OUTSIDE = {
  'foreign SET NX PX': { weight: 12, inject: holdFromOutside },
  'foreign DEL': { weight: 2, inject: deleteFromOutside },
  forceRelease: {
    weight: 2,
    async inject({ crew, random, keyCount }) {
      const worker = crew.pick(random);
      worker?.child.send({ type: 'force', key: pickVictim(random, keyCount) });
      return worker !== undefined;
    },
  },
};
