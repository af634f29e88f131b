import { defineLockScript } from './define-script.js';
import { lua } from './lua-template.js';
import { refuseIfQuarantined } from './quorum.lua.js';

/**
 * Tests whether the server would grant a free lock, and fails if not. It gets a real lock's keys, so that the server
 * checks their slot and ACL patterns. It writes and deletes a key, so that `WAIT` has a write to wait for. Needs Redis
 * 6.2. O(1).
 */
export const TRIAL = defineLockScript('trial', {
  summary: 'Fails if the server would refuse this lock. Changes nothing.',
  keys: ['key', 'fence', 'queue', 'offers', 'trial'],
  usesMarker: true,
  args: {},
  skipsMasterCheck: false,
  expectsErrors: true,
  body: lua`
    -- A server with full memory only refuses SET as the first write of a script.
    redis.call('SET', trial, '', 'PX', '1000')
    redis.call('DEL', trial)

    ${refuseIfQuarantined('marker')}
    return 1
  `,
  decode: () => ({ status: 'acquired' }) as const,
});
