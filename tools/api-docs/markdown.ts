/** The anchor of a heading, as GitHub makes it. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\w -]/gu, '')
    .replaceAll(' ', '-');
}

export function headingsOf(page: string): string[] {
  const text = page.replaceAll(/^```[\s\S]*?^```/gmu, '');
  return [...text.matchAll(/^#+ (.*)$/gmu)].map(([, heading = '']) => heading);
}

/** Marked `typescript`, because the blocks marked `ts` in the manual are code that a test runs or compiles. */
export function codeBlock(lines: readonly string[]): string {
  return ['```typescript', ...lines, '```'].join('\n');
}

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const cell = (text: string): string =>
    text.trim().replaceAll('|', '\\|').replaceAll(/^- /gmu, '• ').replaceAll(/\n+/gu, '<br>');
  const row = (cells: readonly string[]): string => `| ${cells.map(cell).join(' | ')} |`;
  return [row(head), `|${'---|'.repeat(head.length)}`, ...rows.map(row)].join('\n');
}
