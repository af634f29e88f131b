import { Global, Inject, Module, type DynamicModule, type Provider, type Type } from '@nestjs/common';
import { ScheduleModule } from '@nestjs/schedule';
import type { Redis } from 'ioredis';
import { RedisLockModule, RedisLockService, WithLock, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { applyDecorators } from '../../../support/apply-decorators.js';
import type { Dice } from '../../../support/random.mjs';

const SHUTDOWN_HOOKS = ['onModuleDestroy', 'beforeApplicationShutdown', 'onApplicationShutdown'] as const;
const HOOKS = ['onModuleInit', 'onApplicationBootstrap', ...SHUTDOWN_HOOKS] as const;

export type Hook = (typeof HOOKS)[number];

export interface GraphParts {
  /** The app's own client. The app may lend it to the lock module, and closes it in one of its shutdown hooks. */
  readonly client: Redis;
  readonly options: RedisLockModuleOptions;
  readonly jobs: Type;
  /** The body of each lifecycle hook, in each module class and each service. */
  readonly onHook: (hook: Hook, className: string) => Promise<void>;
}

/** A module with the one service that it exports. */
interface GraphNode {
  readonly module: Type;
  readonly service: Type;
  readonly isGlobal: boolean;
  readonly imports: (Type | DynamicModule)[];
  readonly providers: Provider[];
}

/**
 * Draws what decides the order of Nest's hooks: which modules are global, which inject from which, the import order,
 * and where the lock module and the scheduler are imported and get their options. Returns the root module.
 */
export function randomGraph(dice: Dice, parts: GraphParts): Type {
  // A module only depends on earlier ones, so the last is the root.
  const nodes = dice.times(dice.between(3, 7), (index) => createNode(dice, index, parts));
  const root = nodes.at(-1)!;
  const config = nodes[dice.below(2)]!;
  const lockUsers = nodes.slice(nodes.indexOf(config) + 1);

  const isGlobal = dice.chance(0.8);
  const locks = lockModule(dice, config, isGlobal, parts);
  for (const imported of [locks, scheduleModule(dice, config)]) {
    const importer = dice.chance(0.6) ? root : dice.pick(...lockUsers);
    importer.imports.push(imported);
  }
  dice.pick(...lockUsers).providers.push(parts.jobs);
  const closer = { [dice.pick(...SHUTDOWN_HOOKS)]: () => parts.client.disconnect() };
  nodes[0]!.providers.push({ provide: 'closer', useValue: closer });

  for (const [index, node] of nodes.entries()) {
    dice.tryPick(nodes.slice(index + 1))?.imports.push(node.module);

    const dependencies = nodes.slice(0, index).filter(() => dice.chance(0.35));
    const injected = dependencies.map(({ service }) => service);
    node.imports.push(...dependencies.flatMap((dependency) => accessTo(dependency).imports));

    if (lockUsers.includes(node)) {
      if (!isGlobal) node.imports.push(locks);
      if (dice.chance(0.5)) injected.push(RedisLockService);
      for (const hook of HOOKS.filter(() => dice.chance(0.2)))
        applyDecorators(node.service.prototype, hook, [WithLock(`hook:${index}`) as MethodDecorator]);
    }
    decorate(dice, node, injected);
  }
  return root.module;
}

function createNode(dice: Dice, index: number, { onHook }: GraphParts): GraphNode {
  const classWithHooks = (name: string): Type => {
    // Nest 10 tells dynamic modules apart by the names of their classes.
    const type: Type = Object.defineProperty(class {}, 'name', { value: name });
    for (const hook of HOOKS) type.prototype[hook] = async () => onHook(hook, name);
    return type;
  };

  const service = classWithHooks(`Service${index}`);
  return {
    module: classWithHooks(`Module${index}`),
    service,
    isGlobal: dice.chance(0.3),
    imports: [],
    providers: [service],
  };
}

function accessTo({ module, service, isGlobal }: GraphNode): { imports: Type[]; inject: Type[] } {
  return { imports: isGlobal ? [] : [module], inject: [service] };
}

function lockModule(dice: Dice, config: GraphNode, isGlobal: boolean, { options, client }: GraphParts): DynamicModule {
  if (dice.chance(0.3)) return RedisLockModule.forRoot({ ...options, isGlobal });

  const created = dice.chance(0.5) ? options : { ...options, connection: client };
  return RedisLockModule.forRootAsync({ ...accessTo(config), isGlobal, useFactory: async () => created });
}

function scheduleModule(dice: Dice, config: GraphNode): DynamicModule {
  // Version 4 of the scheduler has no forRootAsync().
  const isAsync = dice.chance(0.3) && Object.hasOwn(ScheduleModule, 'forRootAsync');
  return isAsync
    ? ScheduleModule.forRootAsync({ ...accessTo(config), useFactory: () => ({}) })
    : ScheduleModule.forRoot();
}

function decorate(dice: Dice, { module, service, isGlobal, imports, providers }: GraphNode, injected: Type[]): void {
  for (const [position, token] of injected.entries()) Inject(token)(service, undefined, position);
  Module({ imports: dice.shuffled([...new Set(imports)]), providers: dice.shuffled(providers), exports: [service] })(
    module,
  );
  if (isGlobal) Global()(module);
}
