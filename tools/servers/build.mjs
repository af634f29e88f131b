import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

/** Builds a server from an archive, and names the program after it. Uses the program again if it was built before. */
export async function buildServer(archive, { cache, jobs }) {
  const name = basename(archive).replace(/\.(orig\.)?tar\.\w+$|\.tgz$/u, '');
  const program = join(cache, 'bin', name);
  if (existsSync(program)) return program;
  const folder = join(cache, 'build', name);
  rmSync(folder, { recursive: true, force: true });
  for (const each of [folder, join(cache, 'bin')]) mkdirSync(each, { recursive: true });
  execFileSync('tar', ['-x', '-f', await localCopy(archive, cache), '-C', folder, '--strip-components=1']);
  const server = readFileSync(join(folder, 'src/Makefile'), 'utf8').includes('valkey-server')
    ? 'valkey-server'
    : 'redis-server';
  console.log(`Building ${server} from ${name} …`);
  const log = join(cache, `${name}.log`);
  const out = openSync(log, 'w');
  try {
    execFileSync('nice', ['make', '-C', join(folder, 'src'), `-j${jobs}`, 'MALLOC=libc', ...withTls(), server], {
      stdio: ['ignore', out, out],
    });
  } catch (cause) {
    throw new Error(`${name} could not be built: see ${log}`, { cause });
  }
  copyFileSync(join(folder, 'src', server), program);
  rmSync(folder, { recursive: true, force: true });
  return program;
}

/** Without the headers of OpenSSL, the server has no TLS, and the tests of TLS fail on it. */
function withTls() {
  return existsSync('/usr/include/openssl/ssl.h') ? ['BUILD_TLS=yes'] : [];
}

async function localCopy(archive, cache) {
  if (!/^https?:/u.test(archive)) return archive;
  const reply = await fetch(archive);
  if (!reply.ok) throw new Error(`${archive}: ${reply.status} ${reply.statusText}`);
  const copy = join(cache, basename(new URL(archive).pathname));
  writeFileSync(copy, Buffer.from(await reply.arrayBuffer()));
  return copy;
}
