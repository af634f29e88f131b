import { BadRequestException, type PipeTransform } from '@nestjs/common';

/** What a client sends if it lacks an ID. All its deliveries would count as one. */
const NO_ID = /^(undefined|null|NaN|\[object \w+\])?$/;

export const asId = pipe('an ID: a string of up to 200 characters, without spaces around it', String, isId);
export const asAmount = wholeNumber(1, 1_000_000_000);
export const asBuyer = wholeNumber(0, Number.MAX_SAFE_INTEGER);

function isId(text: string): boolean {
  return text.length <= 200 && text === text.trim() && !NO_ID.test(text);
}

/** Nest's `ParseIntPipe` accepts negative numbers, and its error does not name the field. */
function wholeNumber(min: number, max: number): PipeTransform {
  const isValid = (text: string) => /^\d+$/.test(text) && Number(text) >= min && Number(text) <= max;
  return pipe(`a whole number from ${min} to ${max}`, Number, isValid);
}

function pipe(expected: string, convert: (text: string) => unknown, isValid: (text: string) => boolean): PipeTransform {
  return {
    transform(value: unknown, { data: field }) {
      // JSON.parse() rounds greater numbers, so two IDs could become one.
      const text = Number.isSafeInteger(value) ? String(value) : value;
      if (typeof text === 'string' && isValid(text)) return convert(text);

      throw new BadRequestException(`"${field}" must be ${expected}, but is ${JSON.stringify(value)}.`);
    },
  };
}
