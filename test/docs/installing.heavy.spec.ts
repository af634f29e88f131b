// Runs the commands of docs/installing.md with each package manager. A package of one line stands in for this
// repository, because each real build would take a minute. test/package checks the real tarball.
import { describe, expect, it, jest } from '@jest/globals';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { mustRun, npmInstall } from '../package/run.mjs';
import { cleanUp } from '../support/clean-up.js';
import { HEAVY_WORK_LIMIT_MS } from '../support/timeouts.mjs';
import { readExample, rowsOf } from './readme-code.js';

const PAGE = 'docs/installing.md';
const COMMIT = 'git add --all && git commit --message change';

interface Manager {
  /** The name of this package manager's row in the table of docs/installing.md. */
  readonly row: string;
  readonly release: string;
  /** Starts Node so that it finds the app's packages. */
  readonly node: string;
}

const MANAGERS: Manager[] = [
  { row: 'npm', release: 'npm@11.21.3', node: 'node' },
  { row: 'pnpm', release: 'pnpm@10.34.11', node: 'node' },
  { row: 'pnpm', release: 'pnpm@12.31.0', node: 'node' },
  { row: 'Yarn 1', release: 'yarn@1.22.22', node: 'node' },
  { row: 'Yarn 4', release: '@yarnpkg/cli-dist@4.19.0', node: 'yarn node' },
];

const UPDATES = [
  { version: '1.0.0', code: 'changed code with the same version' },
  { version: '1.1.0', code: 'a new version' },
];

jest.setTimeout(HEAVY_WORK_LIMIT_MS);

describe('the install commands', () => {
  it.each([
    ['README.md', 'nestjs-redis-lock'],
    ['docs/getting-started.md', 'Install'],
  ])('are the same in %s', (page, heading) => {
    expect(blockBelow(page, heading)).toBe(commandsFor('npm').install);
  });

  it.each(MANAGERS)('survive a commit, a clone and updates, although git ignores *.tgz: $release', async (manager) => {
    const { install, update, frozenInstall } = commandsFor(manager.row);
    const { shell, write } = await createSandbox(manager);
    const publish = async (version: string, code: string): Promise<void> => {
      await write('upstream/package.json', JSON.stringify({ name: 'nestjs-redis-lock', version }));
      await write('upstream/index.js', `module.exports = '${code}';`);
      await shell('upstream', `git init && ${COMMIT}`);
    };
    const codeIn = (folder: string): Promise<string> =>
      shell(folder, `${manager.node} --print 'require("nestjs-redis-lock")'`);
    // CI's cache is empty at first. During the updates, it has the earlier code.
    const expectInAppAndCi = async (code: string): Promise<void> => {
      await shell('ci', `rm -rf app && git clone ../developer/app && cd app && CI=true ${frozenInstall}`);
      expect({ app: await codeIn('developer/app'), ci: await codeIn('ci/app') }).toEqual({ app: code, ci: code });
    };

    await publish('1.0.0', 'the first code');
    await shell('developer', 'git clone ../upstream nestjs-redis-lock');
    await write('developer/app/package.json', '{ "name": "app", "private": true }');
    // The last line has no line break, and the app is not a git repository yet.
    await write('developer/app/.gitignore', 'node_modules\n.yarn\n.pnp.*\n*.tgz');
    await shell('developer/app', `${install}\ngit init && ${COMMIT}`);
    await expectInAppAndCi('the first code');

    for (const { version, code } of UPDATES) {
      await publish(version, code);
      await shell('developer/app', `${update}\n${COMMIT}`);
      await expectInAppAndCi(code);
    }
  });
});

/** The first block of shell commands below a heading. */
function blockBelow(page: string, heading: string): string {
  const block = new RegExp(`# ${heading}\n.*?\`\`\`sh\n(.*?)\n\`\`\``, 'su').exec(readExample(page))?.[1];
  if (block === undefined) throw new Error(`${page} has no commands below "${heading}".`);
  return block;
}

function tableRow(name: string): Record<'add' | 'frozenInstall' | 'remove', string> {
  const [, add, frozenInstall, remove] = rowsOf(PAGE, 'Package manager').find(([first]) => first === name) ?? [];
  if (!add || !frozenInstall || !remove) throw new Error(`${PAGE} has no commands for ${name}.`);
  return { add, frozenInstall, remove };
}

/** Returns the page's commands for a package manager: the npm commands, replaced with those in its table row. */
function commandsFor(row: string): Record<'install' | 'update' | 'frozenInstall', string> {
  const npm = tableRow('npm');
  const { add, frozenInstall, remove } = tableRow(row);
  const below = (heading: string): string =>
    blockBelow(PAGE, heading).replace(npm.add, add).replace(npm.remove, remove);
  return { install: below('Install the package'), update: below('Update the package'), frozenInstall };
}

/** A temporary folder. Each folder directly in it stands for a machine, with its own home and therefore its own caches. */
interface Sandbox {
  /** Returns the output, and rejects as soon as a line fails. */
  readonly shell: (folder: string, script: string) => Promise<string>;
  readonly write: (path: string, text: string) => Promise<void>;
}

async function createSandbox({ release }: Manager): Promise<Sandbox> {
  const root = await mkdtemp(join(tmpdir(), 'nestjs-redis-lock-'));
  cleanUp(() => rm(root, { recursive: true, force: true }));

  const write: Sandbox['write'] = async (path, text) => {
    await mkdir(dirname(join(root, path)), { recursive: true });
    await writeFile(join(root, path), text);
  };
  await write('gitconfig', '[user]\nname = Test\nemail = test@example.com\n');
  await write('.yarnrc', 'disable-self-update-check true\n');
  await write('manager/package.json', '{}');
  await npmInstall(join(root, 'manager'), release);

  const shell: Sandbox['shell'] = async (folder, script) => {
    const [machine = folder] = folder.split('/');
    const home = join(root, 'homes', machine);
    const cwd = join(root, folder);
    for (const dir of [home, cwd]) await mkdir(dir, { recursive: true });
    const path = [join(root, 'manager/node_modules/.bin'), dirname(process.execPath), process.env.PATH];
    // Pass only these variables. Otherwise the script would inherit the cache path of `npm test`, or `CI`.
    const env = {
      HOME: home,
      XDG_CACHE_HOME: join(home, '.cache'), // as root, Yarn 1 ignores HOME
      PATH: path.join(delimiter),
      GIT_CONFIG_GLOBAL: join(root, 'gitconfig'),
      npm_config_audit: 'false',
      npm_config_update_notifier: 'false',
      pnpm_config_update_notifier: 'false',
      YARN_ENABLE_TELEMETRY: 'false',
    };
    const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    const { stdout } = (await mustRun('env', ['-i', ...variables, 'sh', '-ec', script], { cwd })) as { stdout: string };
    return stdout.trim();
  };
  return { shell, write };
}
