import { Catch, type ExceptionFilter } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import type { Observable } from 'rxjs';
import { methodsOf } from '../discovery.js';
import { FILTERS, getMetadataList, MESSAGE_PATTERN } from '../nest-metadata.js';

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

/** Call this before Nest registers the handlers. Nest tries the last filter of a handler first. */
export function addRecallFilters(modules: ModulesContainer, isLocked: (method: object) => boolean): void {
  for (const [, , method] of methodsOf(modules)) {
    const isNeeded = isLocked(method) && Reflect.hasMetadata(MESSAGE_PATTERN, method);
    if (isNeeded) Reflect.defineMetadata(FILTERS, [...appFiltersOf(method), recallFilter], method);
  }
}

/** A handler that got its pattern or a filter after the app was created cannot be recalled safely. */
export function isRecallable(handler: object): boolean {
  return getMetadataList(handler, FILTERS).at(-1) === recallFilter;
}

/** The filters that the app has put on a class or handler. */
export function appFiltersOf(target: object): readonly unknown[] {
  return getMetadataList(target, FILTERS).filter((filter) => filter !== recallFilter);
}
