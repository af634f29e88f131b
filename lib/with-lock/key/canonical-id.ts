// The spellings of one value that databases and apps treat as equal. IDs come from clients, so each pattern is linear.

const UUID = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/giu;

/**
 * A word of at least 16 hexadecimal digits, which is a 64-bit ID. A case-sensitive ID in base 62 has that form less than
 * once in 10 million times.
 */
const LONG_HEX = /(?<![\da-zA-Z])(?:0[xX])?[\da-fA-F]{16,}(?![\da-zA-Z])/gu;

/** Any character but those that may surround an address. It includes "@", so that one match covers `a@x.com|b@x.com`. */
const IN_ADDRESS = String.raw`[^\s"(),/:;<>]`;
const DOMAIN = String.raw`(?:[\p{L}\p{M}\p{N}_-]+\.)+(?:[xX][nN]--)?\p{L}[\p{L}\p{M}\p{N}]*`;

/** An address does not follow a "/". That is a path or a URL, as in `assets/Logo@2x.png`. */
const EMAIL = new RegExp(String.raw`(?:"[^"]*"|(?<!${IN_ADDRESS}|/)${IN_ADDRESS}+)@${DOMAIN}`, 'gu');

/** Gives the spelling of an unescaped value that its other spellings lock too. */
export type SpellId = (text: string) => string;

/** Gives the safe integer that `+text` is, such as `7` for `07`, `+7` and `7.0`. In other text, lowercases the UUIDs. */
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
