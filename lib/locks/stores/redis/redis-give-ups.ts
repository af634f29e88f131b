import type { GiveUpStore } from '../../engine/store/give-up-store.interface.js';
import type { LockScript, ScriptArgs } from '../scripts/define-script.js';
import { encodeList, LISTS } from '../scripts/list-give-ups.script.js';
import { encodeNote, NOTE_GIVE_UPS } from '../scripts/note-give-ups.script.js';
import { NO_LOCK } from './redis-keys.js';

/** Runs a script with the keys of one lock. */
type Send = <T>(script: LockScript<T>, key: string, args: ScriptArgs) => Promise<T>;

/** Keeps each note in the slot of its lock. The lists belong to no lock, so on a Cluster one master has them. */
export function giveUpsInRedis(send: Send): GiveUpStore {
  return {
    add: (key, note) => send(NOTE_GIVE_UPS, key, encodeNote(note)),
    read: (key) => send(NOTE_GIVE_UPS, key, []),
    addToList: async (list, keys) => void (await send(LISTS[list], NO_LOCK, encodeList(list, keys))),
    readList: (list) => send(LISTS[list], NO_LOCK, encodeList(list)),
  };
}
