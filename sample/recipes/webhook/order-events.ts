export interface OrderEvent {
  readonly id: string;
  readonly orderId: string;
}

/** Stands in for your database. */
export abstract class OrderEvents {
  abstract isHandled(eventId: string): Promise<boolean>;
  /** Changes the order and stores the event ID, in one transaction. */
  abstract handle(event: OrderEvent): Promise<void>;
}
