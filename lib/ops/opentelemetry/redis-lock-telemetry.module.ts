import { Inject, Module, type DynamicModule, type OnApplicationShutdown } from '@nestjs/common';
import { metrics, trace, type MeterProvider, type TracerProvider } from '@opentelemetry/api';
import { flag, rule, readOptions, withText, type OptionRule, type RulesFor } from '../../locks/options/option-rules.js';
import { NAMESPACE } from './attributes.js';
import { startMetrics } from './lock-metrics.js';
import { startSpans } from './lock-spans.js';

/**
 * Options of `RedisLockTelemetryModule.forRoot()`.
 *
 * @publicApi
 */
export interface RedisLockTelemetryOptions {
  /**
   * The meter provider, or `false` for no metrics.
   *
   * @default the global one, which has to be set before the app is created
   */
  meterProvider?: Pick<MeterProvider, 'getMeter'> | false;

  /**
   * The tracer provider, or `false` for no spans.
   *
   * @default the global one
   */
  tracerProvider?: Pick<TracerProvider, 'getTracer'> | false;
}

/** The options with `true` for the global providers. */
type Switches<Text = never> = {
  [Name in keyof RedisLockTelemetryOptions]: RedisLockTelemetryOptions[Name] | true | Text | undefined;
};

const OPTIONS = Symbol.for('nestjs-redis-lock:telemetry-options');

/** A provider, or a boolean that may be a string. */
const providerWith = (method: string): OptionRule => {
  const isValid = (value: unknown): boolean =>
    typeof value === 'boolean' || typeof (value as Record<string, unknown> | null)?.[method] === 'function';
  return withText(rule(isValid, `pass a provider with ${method}(), or false, or true for the global one`), flag.parse);
};
const RULES: RulesFor<Switches> = {
  meterProvider: providerWith('getMeter'),
  tracerProvider: providerWith('getTracer'),
};

/**
 * Records OpenTelemetry metrics and spans for this process's locks. Import it once, next to `RedisLockModule`.
 *
 * @publicApi
 */
@Module({})
export class RedisLockTelemetryModule implements OnApplicationShutdown {
  readonly #stops: readonly (() => void)[];

  /** Called by Nest. */
  constructor(@Inject(OPTIONS) { meterProvider, tracerProvider }: RedisLockTelemetryOptions) {
    this.#stops = [
      ...(meterProvider === false ? [] : [startMetrics((meterProvider ?? metrics).getMeter(NAMESPACE))]),
      ...(tracerProvider === false ? [] : [startSpans((tracerProvider ?? trace).getTracer(NAMESPACE))]),
    ];
  }

  /**
   * Records metrics and spans until the app shuts down.
   *
   * @example
   * ```ts
   * import { RedisLockModule } from 'nestjs-redis-lock';
   * import { RedisLockTelemetryModule } from 'nestjs-redis-lock/opentelemetry';
   * ```
   * > ```ts
   * >@Module({
   * >   imports: [
   * >     RedisLockModule.forRoot({ connection: 'redis://localhost:6379' }),
   * >     RedisLockTelemetryModule.forRoot(),
   * >   ],
   * > })
   * > export class AppModule {}
   * > ```
   *
   * @param options - the providers. `true` means the global one, which is the default. Booleans may be strings.
   * @throws {RedisLockOptionsError} when an option is invalid.
   */
  static forRoot(options: Switches<string> = {}): DynamicModule {
    const read = Object.entries(readOptions<Switches>(options, RULES));
    const useValue = Object.fromEntries(read.filter(([, provider]) => provider !== true));
    return { module: RedisLockTelemetryModule, providers: [{ provide: OPTIONS, useValue }] };
  }

  /** Called by Nest. Later events are not recorded. */
  onApplicationShutdown(): void {
    this.#stops.forEach((stop) => stop());
  }
}
