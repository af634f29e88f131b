import {
  Controller,
  Module,
  SetMetadata,
  UseGuards,
  VERSION_NEUTRAL,
  type CanActivate,
  type DynamicModule,
  type ModuleMetadata,
  type Type,
} from '@nestjs/common';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import type { InputOf } from '../../api/interfaces/duration.interface.js';
import { nameRule } from '../../locks/options/module-options.js';
import { flag, rule, readOptions, withText, type RulesFor } from '../../locks/options/option-rules.js';
import type { RedisLockService } from '../../nest/service/redis-lock.service.js';
import { getRedisLockToken } from '../../nest/service/redis-lock.tokens.js';
import { trimAndUnquote } from '../../util/trim-and-unquote.js';
import { DashboardController } from './dashboard.controller.js';
import { Dashboard } from './dashboard.js';

/**
 * Options of `RedisLockDashboardModule.forRoot()`.
 *
 * @publicApi
 */
export interface RedisLockDashboardOptions extends Pick<ModuleMetadata, 'imports'> {
  /**
   * The guards that decide who may open the page and use its actions, as for `@UseGuards()`. Pass at least one. Their
   * dependencies come from global modules, and from the modules that you pass as `imports`.
   *
   * A role guard may admit everybody unless it gets its role, and reads that role from `context.getClass()`:
   * `guards: [LoginGuard, RolesGuard], decorators: [Roles('admin')]`.
   */
  guards: readonly (Type<CanActivate> | CanActivate)[];

  /**
   * Metadata for the guards, such as `[Roles('admin')]`. Many role guards admit everybody if no role is set.
   *
   * @default none
   */
  decorators?: readonly ClassDecorator[];

  /**
   * The path of the page. It is below the app's global prefix, and has no version.
   *
   * @default 'locks'
   */
  path?: string;

  /**
   * Whether operators can force-release a lock.
   *
   * @default false
   */
  allowForceRelease?: boolean;

  /**
   * Whether operators can run, pause and resume jobs. This does not depend on `allowForceRelease`.
   *
   * @default false
   */
  allowJobControl?: boolean;

  /**
   * Which lock service to show, if the app has several.
   *
   * @default the unnamed service
   */
  name?: string;
}

const GUARDS =
  'pass at least one guard (a class or an instance with canActivate()), because the page shows all lock keys. ' +
  'A role guard alone may admit everybody: see docs/dashboard.md#with-your-apps-login';
const SEGMENTS = /^\/?[\w.~-]+(?:\/[\w.~-]+)*\/?$/u;

const RULES: RulesFor<RedisLockDashboardOptions> = {
  guards: rule((value) => Array.isArray(value) && value.length > 0 && value.every(isGuard), GUARDS),
  imports: rule(Array.isArray, 'pass an array of modules'),
  decorators: rule(
    (value) => Array.isArray(value) && value.every((each) => typeof each === 'function'),
    "pass an array of decorators, such as [Roles('admin')]",
  ),
  path: withText(
    rule(
      (value) => typeof value === 'string' && SEGMENTS.test(value),
      "pass a path such as 'admin/locks', with letters, digits and -._~, and without parameters",
    ),
    trimAndUnquote,
  ),
  allowForceRelease: flag,
  allowJobControl: flag,
  name: nameRule,
};

/**
 * `@ApiExcludeController()` writes `[true]` under this key, and `@nestjs/swagger` then skips the controller. If that
 * package renames the key, the dashboard's routes merely show up in the app's OpenAPI document.
 */
const EXCLUDED_FROM_SWAGGER = 'swagger/apiExcludeController';

const PATH = Symbol.for('nestjs-redis-lock:dashboard-path');

/**
 * A page that shows operators the locks and jobs. Import it next to `RedisLockModule`.
 *
 * @publicApi
 */
@Module({})
export class RedisLockDashboardModule {
  /**
   * Adds the page to the app, behind guards.
   *
   * @param options - `guards` are required. `allowForceRelease` and `allowJobControl` may be strings, such as `'false'`.
   * @throws {RedisLockOptionsError} when there is no guard, or an option is wrong.
   */
  static forRoot(options: InputOf<RedisLockDashboardOptions>): DynamicModule {
    const read = readOptions<RedisLockDashboardOptions>(options, RULES);
    if ((read as Partial<RedisLockDashboardOptions>).guards === undefined) {
      throw new RedisLockOptionsError({ option: 'guards', value: 'missing', remedy: GUARDS });
    }

    const { guards, imports = [], decorators = [], path = 'locks', name } = read;
    const { allowForceRelease = false, allowJobControl = false } = read;

    /** Each page has its own class, because it has its own decorators. */
    @Controller({ path, version: VERSION_NEUTRAL })
    @UseGuards(...guards)
    @SetMetadata(EXCLUDED_FROM_SWAGGER, [true])
    class RedisLockDashboardController extends DashboardController {}
    for (const decorate of decorators) decorate(RedisLockDashboardController);

    return {
      module: RedisLockDashboardModule,
      imports,
      controllers: [RedisLockDashboardController],
      providers: [
        // Nothing injects the path. It keeps two dashboards apart, because Nest 10 merges modules with equal values.
        { provide: PATH, useValue: path },
        {
          provide: Dashboard,
          inject: [getRedisLockToken(name)],
          useFactory: (locks: RedisLockService) => new Dashboard(locks, name, { allowForceRelease, allowJobControl }),
        },
      ],
    };
  }
}

/**
 * Nest silently ignores a guard without the method. A guard whose constructor creates the method is refused too,
 * because that cannot be checked here.
 */
function isGuard(value: unknown): boolean {
  const guard = (typeof value === 'function' ? value.prototype : value) as Partial<CanActivate> | null | undefined;
  return typeof guard?.canActivate === 'function';
}
