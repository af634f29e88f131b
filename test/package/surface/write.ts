import { writeFile } from 'node:fs/promises';
import { API_PAGE, renderApiPage } from './api-page.js';
import { readSurface } from './read-surface.js';

await writeFile(new URL('./surface.json', import.meta.url), await readSurface());
await writeFile(API_PAGE, renderApiPage());
// Its apps still hold locks.
process.exit();
