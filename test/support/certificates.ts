import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cleanUp } from './clean-up.js';
import { findExecutable } from './find-executable.js';
import { requireProgram, type Program } from './require-program.js';

/** OpenSSL creates the test certificates, because Node cannot sign certificates. */
const OPENSSL_PROGRAM: Program = {
  what: 'OpenSSL (openssl)',
  find: () => findExecutable('OPENSSL_BIN', 'openssl'),
  variable: 'OPENSSL_BIN',
  install: { 'Debian, Ubuntu': 'sudo apt-get install openssl', macOS: 'brew install openssl' },
};

/** Paths of a certificate and its key. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

/** A private certificate authority, and the certificates that it has signed. */
export interface Certificates {
  readonly ca: Certificate;
  /** A server certificate that is valid for 127.0.0.1. */
  readonly server: Certificate;
  /** A server certificate that is valid for `localhost` and `redis.example`, but not for any IP address. */
  readonly elsewhere: Certificate;
  readonly client: Certificate;
}

/** Creates the certificates in a temporary folder, which is deleted after the test. */
export function makeCertificates(): Certificates {
  const openssl = requireProgram(OPENSSL_PROGRAM);
  const folder = mkdtempSync(join(tmpdir(), 'certificates-'));
  cleanUp(() => rmSync(folder, { recursive: true, force: true }));
  const run = (...args: string[]): void => void execFileSync(openssl, args, { cwd: folder, stdio: 'pipe' });
  const filesOf = (name: string): Certificate => ({
    cert: join(folder, `${name}.crt`),
    key: join(folder, `${name}.key`),
  });
  const newKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];

  const ca = filesOf('ca');
  run('req', '-x509', ...newKey, '-days', '2', '-subj', '/CN=private CA', '-keyout', ca.key, '-out', ca.cert);
  const sign = (name: string, subjectAltName: string): Certificate => {
    const files = filesOf(name);
    const [request, extensions] = [join(folder, `${name}.csr`), join(folder, `${name}.ext`)];
    writeFileSync(extensions, `subjectAltName=${subjectAltName}\n`);
    run('req', '-new', ...newKey, '-subj', `/CN=${name}`, '-keyout', files.key, '-out', request);
    const by = ['-CA', ca.cert, '-CAkey', ca.key, '-CAcreateserial', '-days', '2', '-extfile', extensions];
    run('x509', '-req', '-in', request, ...by, '-out', files.cert);
    return files;
  };
  return {
    ca,
    server: sign('server', 'IP:127.0.0.1'),
    elsewhere: sign('elsewhere', 'DNS:redis.example,DNS:localhost'),
    client: sign('client', 'DNS:client.example'),
  };
}

/** Reads a certificate and its key, for use as the TLS options of a client or server. */
export function contentOf({ cert, key }: Certificate): { readonly cert: Buffer; readonly key: Buffer } {
  return { cert: readFileSync(cert), key: readFileSync(key) };
}

/** The command-line arguments that make a Redis server accept TLS on `port`, with the given certificate. */
export function tlsArgs(port: number, certificates: Certificates, { cert, key } = certificates.server): string[] {
  const files = ['--tls-cert-file', cert, '--tls-key-file', key, '--tls-ca-cert-file', certificates.ca.cert];
  return ['--tls-port', `${port}`, ...files];
}
