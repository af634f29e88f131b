// The parts of packages that are not installed here. This file is loaded like a package, so that edits apply to it.

/** Stands in for the class of `@nestjs/bull`. */
export class BullMetadataAccessor {
  isQueueComponent(target) {
    return !!this.reflector.get('bull:module_queue', target);
  }

  isProcessor(target) {
    return !!this.reflector.get('bull:module_queue_process', target);
  }

  isListener(target) {
    return !!this.reflector.get('bull:module_on_queue_event', target);
  }
}

/** Stands in for the class of `@nestjs-cls/transactional`. */
export class TransactionHost {
  get tx() {
    return undefined;
  }

  isTransactionActive() {}
  withTransaction() {}
  withoutTransaction() {}
}

/** Stands in for the class of MikroORM. */
export class EntityManager {
  getContext() {
    return this;
  }

  getEventManager() {}
  getTransactionContext() {}
  getUnitOfWork() {}
  isInTransaction() {}
  transactional() {}
}

/** What kafkajs gives to Nest's transport. */
export const kafka = {
  consumer: { describeGroup() {} },
  producer: {},
  eachMessagePayload: { async heartbeat() {} },
};
