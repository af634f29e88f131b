/*
 * Prisma 7. Its client and its `tx` are Proxies. A `tx` does not reveal when its transaction has ended, so the
 * transaction counts as ended when the `$transaction()` call settles or times out.
 *
 * Undocumented: a client's `_originalClient`, `_activeProvider`, `_engineConfig.transactionOptions`,
 * `_createItxClient()` and `_request()`.
 */
import { nativeClock } from '../../../util/time/clock.js';
import type { ApplyTrap } from '../../framework/reflection/replacement.js';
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

/** Added to a transaction's `timeout`, so that Prisma's own timer fires before the one in `timeoutOf()`. */
const TIMEOUT_MARGIN_MS = 100;

export const PRISMA: Adapter<Client> = {
  // A Prisma client is a Proxy, so it cannot be recognised without running its traps, which other adapters avoid.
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
 * Maps each `tx` to the object that Prisma puts into its requests as `request.transaction`. That object is what ties a
 * request to its transaction. The async context cannot, because a request may be sent in another call's context.
 */
const idsOfTx = new WeakMap<object, object>();

const createsTx: ApplyTrap = (create, client, args) =>
  onResolved(Reflect.apply(create, client, args), (tx) => idsOfTx.set(tx as object, args[0] as object));

const sendsRequest: ApplyTrap = (send, client, args) => {
  const request = args[0] as {
    readonly transaction?: object;
    readonly args?: { readonly sql?: unknown; readonly 0?: unknown };
  };
  // For a raw query, the SQL is in `args.sql` if it came from a tagged template, and otherwise in `args[0]`.
  openTransactionOf(request.transaction)?.noteStatement(request.args?.sql ?? request.args?.[0]);
  return Reflect.apply(send, client, args) as unknown;
};

const withCallback = runsCallback({
  // `tx.$transaction()` creates a savepoint, which is part of the transaction that `tx` is already in.
  outerOf: openTransactionOf,
  follow(tx: object, call) {
    const { _activeProvider: dialect, _engineConfig: config } = call.self as Client;
    const option = <Name extends keyof Options>(name: Name): Options[Name] =>
      (call.args[1] as Options | undefined)?.[name] ?? config.transactionOptions[name];

    const id = idsOfTx.get(tx);
    if (id === undefined) return link(tx, call.outer ?? call.openUncounted());
    if (call.outer !== undefined) return link(tx, link(id, call.outer));

    const transaction = call.open(dialect).noteLevel(option('isolationLevel'));
    // Once the callback has settled, Prisma may be committing, and a commit does not time out. So the timeout must no
    // longer end the transaction then.
    let isCallbackOver = false;
    call.onCallbackEnd = () => (isCallbackOver = true);
    return link(tx, link(id, transaction.endWith(timeoutOf(option('timeout'), () => isCallbackOver))));
  },
});

/**
 * Ends the transaction when its `timeout` has passed. Prisma rolls it back at that time, but `$transaction()` does not
 * settle until the app's callback does.
 */
function timeoutOf(timeout = Infinity, isCallbackOver: () => boolean): EndWatch {
  const endsAt = nativeClock.now() + timeout + TIMEOUT_MARGIN_MS;
  return (end) => {
    const timer = nativeClock.setTimerAt(endsAt, () => isCallbackOver() || end(), 'background');
    return () => nativeClock.clearTimer(timer);
  };
}
