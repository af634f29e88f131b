import { describe, expect, it } from '@jest/globals';
import { beginsTransaction, isControl, isolationLevelIn } from '../../../../lib/nest/transactions/statements.js';

describe('a statement', () => {
  it.each<[sql: unknown, begins: boolean, controls: boolean]>([
    ['BEGIN', true, true],
    ['\n  begin;\n', true, true],
    ["/* route='pay' */ -- a note\nSTART  TRANSACTION READ WRITE", true, true],
    ['begin; set local lock_timeout = 100;', true, true],
    ['BEGIN; SELECT 1', true, false],
    ['SAVEPOINT s', false, true],
    ['rollback to s', false, true],
    ['SET LOCAL search_path = north', false, true],
    ['set local role app; update wallet set balance = 0', false, false],
    ["select set_config('tenant', 'north', true)", false, false],
    ['/* begin */ select 1', false, false],
    ['beginning()', false, false],
    [undefined, false, false],
  ])('%j begins a transaction: %p, and only controls it: %p', (sql, begins, controls) => {
    expect([beginsTransaction(sql), isControl(sql)]).toEqual([begins, controls]);
  });

  it.each([
    ['BEGIN ISOLATION LEVEL REPEATABLE READ', 'REPEATABLE'],
    ['set transaction isolation\nlevel read committed', 'read'],
    ['BEGIN', undefined],
  ])('%j asks for the level %p', (sql, level) => {
    expect(isolationLevelIn(sql)).toBe(level);
  });
});
