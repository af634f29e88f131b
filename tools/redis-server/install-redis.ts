import { existsSync, readFileSync } from 'node:fs';

const OS_RELEASE = '/etc/os-release';

/** By the `ID` of a Linux distribution, or of one that it is like. */
const LINUX_COMMANDS = new Map([
  ['debian', 'sudo apt-get install redis-server'],
  ['fedora', 'sudo dnf install valkey'],
  ['alpine', 'sudo apk add redis'],
  ['arch', 'sudo pacman -S valkey'],
  ['suse', 'sudo zypper install redis'],
]);

/** Says how to install a Redis server, with the one command for this system. */
export function howToInstallRedis(platform = process.platform, osRelease = readOsRelease()): string {
  if (platform === 'win32') {
    return 'Redis does not run on Windows itself. Install WSL 2, then clone and run this project there:\n\n  wsl --install';
  }
  if (platform === 'darwin') return 'Install one with Homebrew, and try again:\n\n  brew install redis';

  const ids = (osRelease.match(/(?<=^ID(_LIKE)?=).*/gm) ?? []).flatMap((value) => value.split(/["' ]/));
  const command = ids.map((id) => LINUX_COMMANDS.get(id)).find((each) => each !== undefined);
  return command === undefined
    ? "Install Redis or Valkey with your system's package manager, or set REDIS_SERVER_BIN to the path of a server."
    : `Install one, and try again:\n\n  ${command}`;
}

function readOsRelease(): string {
  return existsSync(OS_RELEASE) ? readFileSync(OS_RELEASE, 'utf8') : '';
}
