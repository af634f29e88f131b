import { writeFileSync } from 'node:fs';
import { readMessages } from './read-messages.js';

writeFileSync(new URL('./messages.txt', import.meta.url), readMessages());
