import { readdir, readFile } from 'node:fs/promises';
import { join, posix, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Controller, Get, Header, NotFoundException, Param } from '@nestjs/common';

const DOCS = fileURLToPath(new URL('docs', import.meta.resolve('nestjs-redis-lock/package.json')));
const LINK_TO_PAGE = /\[([^\]\n]+)\]\(([\w./-]+\.md)(?:#[\w-]*)?\)/g;

/** The manual of this checkout, as the text of its Markdown files. Links between its pages can be followed. */
@Controller('manual')
export class ManualController {
  @Get('*path')
  @Header('Content-Security-Policy', "default-src 'self'; img-src 'self' data:")
  async page(@Param('path') segments: string[]): Promise<string> {
    const path = segments.join('/');
    const pages = await listPages();
    if (!pages.includes(path))
      throw new NotFoundException('The manual has no such page. It starts at /manual/README.md.');

    const text = escapeHtml(await readFile(join(DOCS, path), 'utf8'));
    const body = text.replace(LINK_TO_PAGE, (link, label: string, target: string) =>
      pages.includes(posix.join(posix.dirname(path), target)) ? `<a href="${target}">${label}</a>` : link,
    );
    return `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>docs/${escapeHtml(path)}</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="/style.css">
<nav><a href="/">The shop</a> · <a href="/manual/README.md">Contents</a></nav>
<main><pre class="manual">${body}</pre></main>`;
  }
}

async function listPages(): Promise<string[]> {
  const files = await readdir(DOCS, { recursive: true });
  return files.filter((file) => file.endsWith('.md')).map((file) => file.replaceAll(sep, '/'));
}

function escapeHtml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}
