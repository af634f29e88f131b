/* Reads the few SQL statements that control a transaction. Every other statement is a query. */

/** Matches leading whitespace and SQL comments. Tracing tools put such comments before a statement. */
const LEAD = String.raw`^(?:\s|--[^\n]*\n|/\*(?:[^*]|\*(?!/))*\*/)*`;
const BEGIN = new RegExp(String.raw`${LEAD}(?:begin|start\s+transaction)\b`, 'iu');
/**
 * Matches SQL that begins with `COMMIT` or `END`, or ends with `; COMMIT`. A `COMMIT` anywhere else is ignored, because
 * it could be inside a string literal.
 */
const COMMIT = new RegExp(String.raw`${LEAD}(?:commit|end)\b|;\s*commit(?:\s+(?:work|transaction))?[\s;]*$`, 'iu');
const CONTROL = new RegExp(
  String.raw`${LEAD}(?:begin|start|commit|end|rollback|abort|savepoint|release|set|show)\b`,
  'iu',
);
/** Matches a second statement after a semicolon, unless it is a `SET`. Also matches a semicolon in a string literal. */
const FURTHER_QUERY = /;\s*(?!set\b)[^\s;]/iu;
const LEVEL = /\bisolation\s+level\s+(\w+)/iu;

export function beginsTransaction(sql: unknown): sql is string {
  return typeof sql === 'string' && BEGIN.test(sql);
}

export function commitsTransaction(sql: unknown): boolean {
  return typeof sql === 'string' && COMMIT.test(sql);
}

/** True for a statement that reads and writes no data, and so takes no snapshot. */
export function isControl(sql: unknown): sql is string {
  return typeof sql === 'string' && CONTROL.test(sql) && !FURTHER_QUERY.test(sql);
}

/** The first word of the isolation level that the statement asks for. */
export function isolationLevelIn(sql: string): string | undefined {
  return LEVEL.exec(sql)?.[1];
}
