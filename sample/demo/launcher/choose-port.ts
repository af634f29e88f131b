import { createServer } from 'node:net';
import { freePort } from '../../../tools/redis-server/free-port.js';

const DEFAULT_PORT = 3000;

/** Returns the port in `PORT`. Without `PORT`, returns the default port, or any free port if the default is in use. */
export async function choosePort(wanted: string | undefined): Promise<number> {
  if (wanted === undefined || wanted === '') return (await isFree(DEFAULT_PORT)) ? DEFAULT_PORT : freePort();
  const port = Number(wanted);
  if (!Number.isInteger(port) || port < 0 || port > 65_535)
    throw new Error(`PORT is "${wanted}", which is not a port.`);
  if (port !== 0 && !(await isFree(port))) throw new Error(`Port ${port}, which PORT names, is in use.`);
  return port === 0 ? freePort() : port;
}

/** Checks IPv4 and IPv6. Browsers try both addresses of localhost, and could reach another program at the second. */
async function isFree(port: number): Promise<boolean> {
  return (await canListen(port, '127.0.0.1')) && (await canListen(port, '::1'));
}

/** False if another program uses the port, or if this user may not listen on it. */
export function canListen(port: number, host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.once('error', (error: NodeJS.ErrnoException) =>
      resolve(error.code !== 'EADDRINUSE' && error.code !== 'EACCES'),
    );
    probe.listen(port, host, () => probe.close(() => resolve(true)));
  });
}
