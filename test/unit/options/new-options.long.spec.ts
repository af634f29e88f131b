import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import ts from 'typescript';
import { ENTRY_POINTS, readCompilerOptions, ROOT } from '../../../tools/api-docs/exports.js';

const LIB = join(ROOT, 'lib');
const entries = ENTRY_POINTS.map((entry) => join(LIB, entry));
const options = readCompilerOptions();
const host = ts.createCompilerHost(options);
const original = ts.createProgram(entries, options, host);

/** Returns lib as it would be if this type had one more option. */
function withNewOption(type: string): ts.Program {
  const opening = new RegExp(`export (?:interface|type) ${type}\\b[^{;]*\\{`, 'u');
  const getSourceFile: typeof host.getSourceFile = (path, version) => {
    const file = original.getSourceFile(path);
    if (file === undefined || original.isSourceFileFromExternalLibrary(file) || !opening.test(file.text)) return file;

    return ts.createSourceFile(path, file.text.replace(opening, '$& brandNew?: boolean;'), version);
  };
  return ts.createProgram(entries, options, { ...host, getSourceFile }, original);
}

function errorsIn(program: ts.Program, file: string): string[] {
  const errors = program.getSemanticDiagnostics(program.getSourceFile(join(LIB, file)));
  return errors.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n'));
}

const NAMES_THE_OPTION = expect.stringMatching(/'brandNew' is missing .* required in type 'RulesFor/u);

it.each([
  ['LockOptions', 'options/lock-options.ts'],
  ['LeadOptions', 'options/lead-options.ts'],
  ['ListOptions', 'options/list-options.ts'],
  ['RedisLockModuleOptions', 'options/module-options.ts'],
  ['LockQuantum', 'options/module-options.ts'],
  ['RedisLockModuleExtras', 'module/redis-lock.providers.ts'],
  ['WithLockOptions', 'with-lock/with-lock.decorator.ts'],
  ['JobOptions', 'jobs/job-options.ts'],
  ['RunOnceOptions', 'jobs/job-options.ts'],
  ['RunNowOptions', 'jobs/job-options.ts'],
  ['RemoveJobOptions', 'jobs/job-options.ts'],
  ['RedisLockDashboardOptions', 'dashboard/redis-lock-dashboard.module.ts'],
  ['RedisLockTelemetryOptions', 'opentelemetry/redis-lock-telemetry.module.ts'],
  ['RedisLockHealthOptions', 'terminus/redis-lock.health.ts'],
  ['RedisLockTestingModuleOptions', 'testing/redis-lock-testing.module.ts'],
  ['LocksInMemoryOptions', 'testing/use-locks-in-memory.ts'],
])('a new option in %s does not compile without a rule in %s', (type, file) => {
  expect(errorsIn(withNewOption(type), file)).toContainEqual(NAMES_THE_OPTION);
});

it.each(['LockOptions', 'WithLockOptions'])('a new option in %s needs a decision for @OnOneReplica()', (type) => {
  expect(errorsIn(withNewOption(type), 'on-one-replica/on-one-replica.decorator.ts')).toContainEqual(NAMES_THE_OPTION);
});
