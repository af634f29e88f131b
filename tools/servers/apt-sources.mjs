// Finds the sources of Redis and Valkey in all releases of Debian. Uses the mirror from which this machine gets its packages.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const PACKAGES = ['redis', 'valkey'];
const RELEASES = ['oldoldstable', 'oldstable', 'stable', 'testing', 'unstable'];
const KEYS = '/usr/share/keyrings/debian-archive-keyring.gpg';

/** Downloads the sources of each version. Leaves out those that the mirror lists but no longer has. */
export function archivesOfApt(cache, only) {
  if (!isDebian())
    throw new Error('This machine does not run Debian. Pass archives with --archive, or programs with --bin.');
  const apt = privateApt(join(cache, 'apt'));
  apt('apt-get', 'update', '-qq');
  const stanzas = apt('apt-cache', 'showsrc', ...PACKAGES).split('\n\n');
  const found = new Map();
  for (const stanza of stanzas) {
    const field = (name) => new RegExp(`^${name}: (.*)$`, 'mu').exec(stanza)?.[1] ?? '';
    const upstream = field('Version').replace(/^\d+:|[-+~].*$/gu, '');
    const title = `${field('Package')} ${upstream}`;
    if (upstream !== '' && only.test(title)) found.set(title, `${field('Package')}=${field('Version')}`);
  }
  return [...found].flatMap(([title, source]) => download(apt, title, source, cache));
}

function download(apt, title, source, cache) {
  const folder = join(cache, 'sources', title.replace(' ', '-'));
  mkdirSync(folder, { recursive: true });
  const archives = () => readdirSync(folder).filter((name) => name.includes('.orig.tar.'));
  try {
    if (archives().length === 0)
      apt('apt-get', 'source', '-qq', '--download-only', '--tar-only', source, { cwd: folder });
  } catch {
    console.log(`${title} is listed, but cannot be downloaded.`);
  }
  return archives().map((name) => join(folder, name));
}

/** Returns a function that runs apt with separate package lists, so those of the machine do not change. */
function privateApt(folder) {
  for (const each of ['lists/partial', 'cache/archives/partial']) mkdirSync(join(folder, each), { recursive: true });
  const list = join(folder, 'sources.list');
  writeFileSync(list, RELEASES.map((release) => `deb-src [signed-by=${KEYS}] ${mirror()} ${release} main\n`).join(''));
  const options = {
    'Dir::Etc::SourceList': list,
    'Dir::Etc::SourceParts': '-',
    'Dir::State::Lists': join(folder, 'lists'),
    'Dir::Cache': join(folder, 'cache'),
    'APT::Sandbox::User': 'root',
  };
  const settings = Object.entries(options).flatMap(([name, value]) => ['-o', `${name}=${value}`]);
  return (program, command, ...rest) => {
    const spawnOptions = typeof rest.at(-1) === 'object' ? rest.pop() : {};
    return execFileSync(program, [...settings, command, ...rest], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'pipe'],
      maxBuffer: 1 << 26,
      ...spawnOptions,
    });
  };
}

/** The address from which apt gets the packages of Debian. */
function mirror() {
  const format = '$(REPO_URI) $(ORIGIN) $(LABEL)';
  const lines = execFileSync('apt-get', ['indextargets', '--format', format, 'Created-By: Packages'], {
    encoding: 'utf8',
  });
  const found = /^(\S+) Debian Debian$/mu.exec(lines)?.[1];
  if (found === undefined) throw new Error('apt knows no mirror of Debian. Run apt-get update first.');
  return found;
}

function isDebian() {
  return existsSync(KEYS) && /^ID=debian$/mu.test(readFileSync('/etc/os-release', 'utf8'));
}
