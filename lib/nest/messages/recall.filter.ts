import { Catch, type ExceptionFilter } from '@nestjs/common';
import type { Observable } from 'rxjs';
import { FILTERS, getMetadataList } from '../nest-metadata.js';

/** Ends the wait of a message that its broker will deliver again. */
export class MessageRecalled extends Error {
  override readonly name = 'MessageRecalled';

  /** @param result - what Nest's server has to get. */
  constructor(
    cause: Error,
    readonly result: Observable<never>,
  ) {
    super(`The broker will deliver it again. ${cause.message}`, { cause });
  }
}

/** Comes before the filters of the app. If one of those swallowed the error, Kafka would count the message as handled. */
@Catch(MessageRecalled)
class RecallFilter implements ExceptionFilter<MessageRecalled> {
  catch({ result }: MessageRecalled): Observable<never> {
    return result;
  }
}

const recallFilter = new RecallFilter();

/** Nest tries the last filter of a handler first. */
export function addRecallFilter(handler: object): void {
  Reflect.defineMetadata(FILTERS, [...appFiltersOf(handler), recallFilter], handler);
}

/** The filters that the app has put on a class or handler. */
export function appFiltersOf(target: object): readonly unknown[] {
  return getMetadataList(target, FILTERS).filter((filter) => filter !== recallFilter);
}
