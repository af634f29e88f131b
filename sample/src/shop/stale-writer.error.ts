import { PreconditionFailedException } from '@nestjs/common';

/** The writer has lost its lock, and a later holder was here first. */
export class StaleWriterError extends PreconditionFailedException {
  override readonly name = 'StaleWriterError';

  constructor() {
    super('Too late: a later holder of the lock was here before.');
  }
}
