import { readFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { readMessages, textsIn } from './read-messages.js';

it('all messages for users are those in messages.txt. After a deliberate change: npm run surface', () => {
  expect(readMessages()).toBe(readFileSync(new URL('./messages.txt', import.meta.url), 'utf8'));
});

it('a message is the same however it is wrapped, and whatever its variables are called', () => {
  const wrapped = `const text = \`Lock \${name} is \` + 'taken' + suffix;`;
  const inOneLine = `const message = \`Lock \${key} is taken\${end}\`;`;

  expect([...textsIn(wrapped), ...textsIn(inOneLine)]).toEqual(['Lock … is taken…', 'Lock … is taken…']);
});
