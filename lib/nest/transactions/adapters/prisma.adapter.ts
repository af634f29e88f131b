/*
 * Prisma 7. Its client and its `tx` are Proxies, and a `tx` does not show its end.
 *
 * Undocumented: a client's `_originalClient`, `_activeProvider`, `_engineConfig.transactionOptions`,
 * `_createItxClient()` and `_request()`.
 */
import { nativeClock } from '../../../engine/time/clock.js';
import type { ApplyTrap } from '../../reflection/replacement.js';
import type { Adapter } from '../adapter.interface.js';
import { runsCallback } from '../callback-marks.js';
import { link, openTransactionOf } from '../handles.js';
import { inheritsMethods, isInspectable } from '../inspection.js';
import { hookClassOf, onResolved } from '../method-hooks.js';
import type { EndWatch } from '../tracked-transaction.js';

interface Options {
  readonly isolationLevel?: unknown;
  readonly timeout?: number;
}

interface Client {
  /** The client without its Proxies and extensions. */
  readonly _originalClient: Client;
  readonly _activeProvider: string;
  readonly _engineConfig: { readonly transactionOptions: Options };
}

/** Lets Prisma's own timer fire first. */
const TIMEOUT_MARGIN_MS = 100;

export const PRISMA: Adapter<Client> = {
  // Only a Proxy's traps can show whether it is a client.
  isClient: (value) =>
    !isInspectable(value) &&
    '_originalClient' in value &&
    inheritsMethods((value as Client)._originalClient, ['$transaction', '$connect']),
  isUnseenHandle: (client) => !('$connect' in client),
  hook({ _originalClient: client }) {
    hookClassOf(client, '$transaction', withCallback);
    hookClassOf(client, '_createItxClient', createsTx);
    hookClassOf(client, '_request', sendsRequest);
  },
};

/**
 * For each `tx`, the object by which its requests name their transaction. Their async context may be another call's.
 */
const idsOfTx = new WeakMap<object, object>();

const createsTx: ApplyTrap = (create, client, args) =>
  onResolved(Reflect.apply(create, client, args), (tx) => idsOfTx.set(tx as object, args[0] as object));

const sendsRequest: ApplyTrap = (send, client, args) => {
  const request = args[0] as {
    readonly transaction?: object;
    readonly args?: { readonly sql?: unknown; readonly 0?: unknown };
  };
  // The text of a raw statement comes first, or is in a tagged template.
  openTransactionOf(request.transaction)?.noteStatement(request.args?.sql ?? request.args?.[0]);
  return Reflect.apply(send, client, args) as unknown;
};

const withCallback = runsCallback({
  // A call on a `tx` creates a savepoint.
  outerOf: openTransactionOf,
  follow(tx: object, call) {
    const { _activeProvider: dialect, _engineConfig: config } = call.self as Client;
    const option = <Name extends keyof Options>(name: Name): Options[Name] =>
      (call.args[1] as Options | undefined)?.[name] ?? config.transactionOptions[name];

    const id = idsOfTx.get(tx);
    if (id === undefined) return link(tx, call.outer ?? call.openUncounted());
    if (call.outer !== undefined) return link(tx, link(id, call.outer));

    const transaction = call.open(dialect).noteLevel(option('isolationLevel'));
    // After the callback, Prisma may already be committing, and then no longer times out.
    let isCallbackOver = false;
    call.onCallbackEnd = () => (isCallbackOver = true);
    return link(tx, link(id, transaction.endWith(timeoutOf(option('timeout'), () => isCallbackOver))));
  },
});

/** Prisma rolls a transaction back after its `timeout`, but the call only settles when the callback does. */
function timeoutOf(timeout = Infinity, isCallbackOver: () => boolean): EndWatch {
  const endsAt = nativeClock.now() + timeout + TIMEOUT_MARGIN_MS;
  return (end) => {
    const timer = nativeClock.setTimerAt(endsAt, () => isCallbackOver() || end(), 'background');
    return () => nativeClock.clearTimer(timer);
  };
}
