import { chromium, type Browser } from 'playwright-core';
import { findExecutable } from './find-executable.js';
import { requireProgram, type Program } from './require-program.js';

const NAMES = ['chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable'];

const BROWSER_PROGRAM: Program = {
  what: 'a Chromium browser',
  find: findChromium,
  variable: 'CHROMIUM_BIN',
  install: {
    Debian: 'sudo apt-get install chromium',
    Ubuntu: 'sudo snap install chromium',
    Fedora: 'sudo dnf install chromium',
    Alpine: 'sudo apk add chromium',
    macOS: 'brew install --cask chromium',
  },
};

const FLAGS = [
  '--headless',
  '--no-sandbox',
  '--disable-gpu',
  // Without a graphics card, each frame of an animation costs a core several milliseconds.
  '--force-prefers-reduced-motion',
  // Without this, Chromium starts a spare renderer process for each page.
  '--renderer-process-limit=1',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

/** Starts a real browser with a temporary profile. */
export function openBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: requireProgram(BROWSER_PROGRAM), args: FLAGS });
}

function findChromium(): string | undefined {
  return NAMES.map((name) => findExecutable('CHROMIUM_BIN', name, [`/usr/bin/${name}`])).find(
    (path) => path !== undefined,
  );
}
