// Healthy apps whose code could be mistaken for a change in a package's internals. Each app has a locked method that
// returns an Observable, so that most false alarms stop it from starting.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, jest } from '@jest/globals';
import { assignMetadata, Controller, Get, SetMetadata, type ModuleMetadata } from '@nestjs/common';
import { CqrsModule, EventsHandler } from '@nestjs/cqrs';
import { Query, Resolver } from '@nestjs/graphql';
import { Cron, Interval, ScheduleModule } from '@nestjs/schedule';
import { WebSocketGateway } from '@nestjs/websockets';
import { WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { Observable, of } from 'rxjs';
import { RecordingLogger } from '../../../support/recording-logger.js';
import { startModule } from '../../../support/start-module.js';

class Streams {
  @WithLock('stream')
  pay(): Observable<string> {
    return of('paid');
  }
}

@Resolver('Order')
class Orders {
  @Query('order')
  order(): void {}
}

abstract class Accessor {
  protected readonly reflector!: { get(key: string, target: object): unknown };
}

const APPS: Readonly<Record<string, () => ModuleMetadata>> = {
  'a copy of the accessor of @nestjs/event-emitter'() {
    class EventsMetadataAccessor extends Accessor {
      getEventHandlerMetadata(target: object): unknown {
        return this.reflector.get('DOMAIN_EVENT', target);
      }
    }
    return { providers: [EventsMetadataAccessor] };
  },

  'a queue library that imitates @nestjs/bull'() {
    class BeeMetadataAccessor extends Accessor {
      isQueueComponent(): void {}
      isProcessor(target: object): unknown {
        return this.reflector.get('bee:process', target);
      }
    }
    return { providers: [BeeMetadataAccessor] };
  },

  'facades for transactions and for the scheduler'() {
    class Transactions {
      withTransaction(): void {}
      withoutTransaction(): void {}
      isTransactionActive(): void {}
    }
    class Crons {
      doesExist(): void {}
      addCronJob(): void {}
    }
    return { providers: [Transactions, Crons] };
  },

  'a decorator that lists the events of @nestjs/cqrs'() {
    class Paid {}
    EventsHandler(Paid)(class InAnotherApp {});

    @SetMetadata('projects', [Paid])
    class Projector {
      handle(): void {}
    }
    return { imports: [CqrsModule.forRoot()], providers: [Projector] };
  },

  'methods beside GraphQL that resolve references'() {
    class Documents {
      @WithLock('references')
      async resolveReferences(): Promise<void> {}
    }
    @Controller()
    class Links {
      @Get()
      @SetMetadata('isPublic', true)
      resolveReference(): void {}
    }
    return { controllers: [Links], providers: [Orders, Documents] };
  },

  "a gateway that only sends, with the app's own metadata 'message'"() {
    @WebSocketGateway()
    class Notifications {
      @SetMetadata('message', 'sent')
      @WithLock('notify')
      async notify(): Promise<void> {}
    }
    return { providers: [Notifications] };
  },

  'a decorator that switches a schedule off'() {
    class Reports {
      @SetMetadata('SCHEDULER_TYPE', undefined)
      @Cron('0 0 1 1 *')
      send(): void {}

      @SetMetadata('SCHEDULER_TYPE', null)
      @SetMetadata('SCHEDULE_INTERVAL_OPTIONS', null)
      @Interval(60_000)
      poll(): void {}
    }
    return { imports: [ScheduleModule.forRoot()], providers: [Reports] };
  },

  "a decorator that hands one schedule to the app's own scheduler"() {
    class Reports {
      @SetMetadata('SCHEDULER_TYPE', 'queue')
      @Cron('0 0 1 1 *')
      send(): void {}

      @Cron('0 0 1 1 *')
      clean(): void {}
    }
    return { imports: [ScheduleModule.forRoot()], providers: [Reports] };
  },

  "a decorator that hands all schedules to the app's own scheduler"() {
    class Reports {
      @SetMetadata('SCHEDULER_TYPE', 'queue')
      @Cron('0 0 1 1 *')
      send(): void {}

      @SetMetadata('SCHEDULER_TYPE', 99)
      @Interval(60_000)
      poll(): void {}
    }
    return { imports: [ScheduleModule.forRoot()], providers: [Reports] };
  },

  'a configuration that replaces a schedule while the app starts'() {
    class Reports {
      @Cron('0 0 1 1 *')
      send(): void {}
    }
    const configure = (): void => {
      Interval(60_000)(Reports.prototype, 'send', Object.getOwnPropertyDescriptor(Reports.prototype, 'send')!);
    };
    const configuration = { provide: 'configuration', useFactory: () => nextTurn().then(configure) };
    return { imports: [ScheduleModule.forRoot()], providers: [Reports, configuration] };
  },

  'a kind of parameter from a later release, which no key uses'() {
    const NewKind: ParameterDecorator = (target, name) =>
      Reflect.defineMetadata('__routeArguments__', assignMetadata({}, 16, 0), target.constructor, name ?? '');

    @Resolver('Cart')
    class Carts {
      @Query('cart')
      @WithLock('cart')
      async cart(@NewKind _added: unknown): Promise<void> {}
    }
    return { providers: [Carts] };
  },
};

async function warningsOf({ imports = [], providers = [], controllers = [] }: ModuleMetadata): Promise<string[]> {
  const log = new RecordingLogger();
  await startModule(
    { imports: [RedisLockTestingModule.forRoot(), ...imports], providers: [Streams, ...providers], controllers },
    log,
  );
  return log.at('warn');
}

describe('the check of internals', () => {
  it.each(Object.entries(APPS))('has no alarm for %s', async (_, app) => {
    expect(await warningsOf(app())).toEqual([]);
  });

  it("calls no method of the app's providers", async () => {
    const query = jest.fn();
    class Subscriptions {
      getEventHandlerMetadata(): void {
        query();
      }
    }
    await warningsOf({ providers: [Subscriptions] });
    expect(query).not.toHaveBeenCalled();
  });
});
