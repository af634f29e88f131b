// Normalizes ID spellings that databases and apps treat as equal, such as `07` and `7`. IDs come from clients, so each
// regular expression must run in linear time.

const UUID = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/giu;

/**
 * A word of at least 16 hexadecimal digits, which is a 64-bit ID. A case-sensitive ID in base 62 has that form less
 * than once in 10 million times.
 */
const LONG_HEX = /(?<![\da-zA-Z])(?:0[xX])?[\da-fA-F]{16,}(?![\da-zA-Z])/gu;

/**
 * Matches one character of an e-mail address: anything but the delimiters that may surround an address. "@" is allowed,
 * so that one match covers all of `a@x.com|b@x.com`.
 */
const IN_ADDRESS = String.raw`[^\s"(),/:;<>]`;
const DOMAIN = String.raw`(?:[\p{L}\p{M}\p{N}_-]+\.)+(?:[xX][nN]--)?\p{L}[\p{L}\p{M}\p{N}]*`;

/** Matches an e-mail address, but not after a "/". Such text is part of a path or a URL, as in `assets/Logo@2x.png`. */
const EMAIL = new RegExp(String.raw`(?:"[^"]*"|(?<!${IN_ADDRESS}|/)${IN_ADDRESS}+)@${DOMAIN}`, 'gu');

/** Returns the canonical spelling of an unescaped value, such as `7` for `07`. A call locks that spelling too. */
export type SpellId = (text: string) => string;

/**
 * Normalizes text that converts to a safe integer: `07`, `+7` and `7.0` all become `7`. In any other text, lowercases
 * the UUIDs.
 */
export const spellNumbersAndUuids: SpellId = (text) => {
  const isInteger = text.trim() !== '' && Number.isSafeInteger(Number(text));
  return isInteger ? String(Number(text)) : text.replace(UUID, lowercase);
};

/** Like `spellNumbersAndUuids()`, and also lowercases e-mail addresses and long hexadecimal IDs. */
export const canonicalId: SpellId = (text) =>
  spellNumbersAndUuids(text).replace(EMAIL, lowercase).replace(LONG_HEX, lowercase);

function lowercase(text: string): string {
  return text.toLowerCase();
}
