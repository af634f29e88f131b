import { Injectable } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import { HEALTH_KEY } from '../../api/constants.js';
import { unboundMethodError, notMadeByModule } from '../../api/errors/misuse.js';
import { RedisLockError } from '../../api/errors/redis-lock.error.js';
import type { InputOf } from '../../api/interfaces/duration.interface.js';
import { withBackendError, withTimeout } from '../../locks/engine/store/deadline.js';
import {
  checkOptions,
  milliseconds,
  oneOf,
  rule,
  readOptions,
  type RulesFor,
} from '../../locks/options/option-rules.js';
import { providerNamesByModule } from '../../nest/framework/reflection/discovery.js';
import { RedisLockService } from '../../nest/service/redis-lock.service.js';
import { nativeClock } from '../../util/time/clock.js';
import { Stopwatch } from '../../util/time/stopwatch.js';

const DEFAULT_SLOW_MS = 250;

/** Renewals come after each third of `ttl`. When one is late by another third, only one more chance is left. */
const LATE_RENEWAL = 1 / 3;

/**
 * What is wrong: Redis replies late, not at all or with a refusal (`roundTrip`), the process cannot be woken and has to
 * poll (`wakeUps`), or leases are not renewed in time (`renewals`).
 *
 * @publicApi
 */
export type RedisLockHealthReason = 'roundTrip' | 'wakeUps' | 'renewals';

/**
 * Options of a health check.
 *
 * @publicApi
 */
export interface RedisLockHealthOptions<DegradedAs extends RedisLockHealth['status'] = RedisLockHealth['status']> {
  /**
   * A longer round trip counts as slow. After the module's `commandTimeout`, Redis counts as down.
   *
   * Milliseconds, integer, minimum: 1
   * @default 250
   */
  slow?: number;

  /**
   * The status of a service that reaches Redis, but is not fully healthy. Only Terminus 12 supports `'degraded'`. For
   * 10 and 11 pass `{ slow: 1_000, degradedAs: 'down' }`. With `'up'`, the check passes even while Redis refuses every
   * lock, which only suits a readiness probe.
   *
   * @default 'degraded'
   */
  degradedAs?: DegradedAs;
}

/**
 * The result of a health check. It contains no keys or messages, so it can be public.
 *
 * @publicApi
 */
export interface RedisLockHealth<Status extends 'up' | 'degraded' | 'down' = 'up' | 'degraded' | 'down'> {
  /**
   * `degraded`: locks are slow or may soon be lost, Redis refuses new ones, or one Cluster master has failed. `down`:
   * Redis does not reply to a read, or a quorum has no majority outside quarantine.
   */
  readonly status: Status;
  /** What is wrong, if anything. */
  readonly reasons: readonly RedisLockHealthReason[];
  /** Milliseconds until Redis replied or the check gave up, excluding any time that this process was blocked. */
  readonly roundTripMs: number;
  /**
   * Whether a release wakes callers waiting in this process: not needed yet (`unopened`), connecting (`opening`), yes
   * (`open`), or `refused` by the server.
   */
  readonly wakeUps: 'unopened' | 'opening' | 'open' | 'refused';
  /** How late this process's most overdue renewal is, in milliseconds. */
  readonly renewalLagMs: number;
  /** The error code, if Redis did not reply or refused. */
  readonly code?: string;
}

/** Catches `check({ slow: 100 })`, which passes the options instead of the name. */
const NAME_RULE = rule((value) => typeof value === 'string', 'pass a string, and options after it');
const RULES: RulesFor<RedisLockHealthOptions> = { slow: milliseconds(1), degradedAs: oneOf('degraded', 'up', 'down') };

/**
 * A health indicator for `@nestjs/terminus`. Add it to the providers of the module with the health controller. For a
 * named service, provide `new RedisLockHealthIndicator(service)` with `useFactory`.
 *
 * @publicApi
 */
@Injectable()
export class RedisLockHealthIndicator {
  readonly #locks: RedisLockService;

  /** Called by Nest, or in a factory. */
  constructor(locks: RedisLockService) {
    this.#locks = locks;
  }

  /**
   * Checks the connection to Redis, renewals and wake-ups. Takes at most `commandTimeout`, or twice that while
   * connecting. If Redis has refused locks, it may take `slow` longer.
   *
   * @param name - the name of the result in the report.
   * @returns the report, for `HealthCheckService.check()`.
   * @throws {RedisLockOptionsError} when an option is invalid.
   * @throws an error with the report as its `causes` when the status is `down` and the app has Terminus 10, which
   *   ignores the status in a report.
   */
  async check<Name extends string = 'locks', DegradedAs extends RedisLockHealth['status'] = 'degraded'>(
    name: Name = 'locks' as Name,
    options: Omit<RedisLockHealthOptions<DegradedAs>, 'slow'> & InputOf<Pick<RedisLockHealthOptions, 'slow'>> = {},
  ): Promise<Record<Name, RedisLockHealth<'up' | 'down' | DegradedAs>>> {
    // With `check([indicator.check])`, Terminus calls the method without its object.
    if (!((this as unknown) instanceof RedisLockHealthIndicator)) {
      throw unboundMethodError('RedisLockHealthIndicator', 'check');
    }

    checkOptions({ name }, { name: NAME_RULE });
    const health = await this.#measure(readOptions(options, RULES));
    const report = { [name]: health } as Record<Name, RedisLockHealth<'up' | 'down' | DegradedAs>>;
    if (health.status !== 'down' || !hasTerminus10(this.#locks.internals.modules)) return report;

    // Terminus 10 recognises its `HealthCheckError` by these properties.
    const error = new Error('The health check of the locks failed.');
    throw Object.assign(error, { isHealthCheckError: true, causes: report });
  }

  async #measure({
    slow = DEFAULT_SLOW_MS,
    degradedAs = 'degraded',
  }: RedisLockHealthOptions): Promise<RedisLockHealth> {
    // The indicator was made without a service, or with a mock of it.
    if ((this.#locks as Partial<RedisLockService> | undefined)?.internals === undefined) throw notMadeByModule();

    const { engine } = this.#locks.internals;
    const stopwatch = new Stopwatch(nativeClock, slow);
    const reading = errorCodeOf(this.#locks.inspect(HEALTH_KEY));
    const checkingQuarantine = errorCodeOf(engine.checkQuarantine());

    const readCode = await reading;
    stopwatch.stop();
    const roundTripMs = Math.round(stopwatch.elapsedMs);
    const downCode = readCode ?? (await checkingQuarantine);
    // The read shows the store whether its server refuses writes, so this comes after it.
    const code = downCode ?? (await errorCodeOf(this.#checkGrants(slow)));

    const { wakeUps, lacksWakeUps, renewalLag } = engine.health;
    const reasons: RedisLockHealthReason[] = [];
    if (code !== undefined || roundTripMs > slow) reasons.push('roundTrip');
    if (lacksWakeUps) reasons.push('wakeUps');
    if (renewalLag.ofTtl > LATE_RENEWAL) reasons.push('renewals');

    const found = { reasons, roundTripMs, wakeUps, renewalLagMs: Math.round(renewalLag.ms) };
    if (code !== undefined) return { status: downCode === undefined ? degradedAs : 'down', ...found, code };
    return { status: reasons.length === 0 ? 'up' : degradedAs, ...found };
  }

  /** A trial may wait for replicas or for a slot that moves. A probe that waited with it would restart the process. */
  #checkGrants(limitMs: number): Promise<void> {
    const checking = this.#locks.internals.engine.checkGrants();
    return withBackendError(withTimeout(nativeClock, limitMs, checking), 'acquire locks');
  }
}

/** Resolves with `undefined` if the command succeeds. */
function errorCodeOf(command: Promise<unknown>): Promise<string | undefined> {
  return command.then(
    () => undefined,
    (error: unknown) => (error instanceof RedisLockError ? error.code : 'unknown'),
  );
}

/**
 * Whether the app has Terminus 10, which ignores the status in a report. Later versions read it, and provide
 * `HealthIndicatorService`.
 */
function hasTerminus10(modules: ModulesContainer | undefined): boolean {
  if (modules === undefined) return false;

  return providerNamesByModule(modules).some(
    (names) => names.includes('HealthCheckService') && !names.includes('HealthIndicatorService'),
  );
}
