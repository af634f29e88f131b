import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { startBareCluster } from './bare-cluster.js';
import { cleanUp } from './clean-up.js';
import { markAsRelay } from './leak-watch.js';
import { startRedis, type RedisServer } from './redis-server.js';
import { RespFrames, wordsOf } from './resp-frames.js';

/** Restrictions that users of ElastiCache Serverless have reported. */
export type ServerlessRule = 'no TIME in scripts' | 'channels have slots';

/** A stand-in for a serverless cache: a Cluster of one real node, behind a proxy that applies the rules to scripts. */
export interface ServerlessCache {
  /** The address of the proxy. */
  readonly url: string;
  readonly port: number;
  /** The value for the module's `connection` option. */
  readonly connection: { readonly cluster: { host: string; port: number }[] };
  /** Sends one command directly to the server, bypassing the proxy and its restrictions. */
  readonly command: RedisServer['command'];
}

/** Lua that rejects a PUBLISH to another hash slot. It is joined into one line, so scripts keep their line numbers. */
const CHANNEL_GUARD = `
  local real = redis
  local function refusal(name, channel)
    local isPublish = string.find(string.upper(name), 'PUBLISH')
    if isPublish and real.call('CLUSTER', 'KEYSLOT', channel) ~= real.call('CLUSTER', 'KEYSLOT', KEYS[1]) then
      return { err = 'ERR Script attempted to access keys that do not hash to the same slot' }
    end
  end
  local redis = setmetatable({
    call = function(...) local refused = refusal(...) if refused then error(refused) end return real.call(...) end,
    pcall = function(...) return refusal(...) or real.pcall(...) end,
  }, { __index = real })
`.replaceAll('\n', ' ');

/** How each rule changes the text of a script. */
const REWRITES: Readonly<Record<ServerlessRule, (script: string) => string>> = {
  // Redis forbids MULTI in scripts. So swapping TIME for MULTI gives a real server error, with the right line number.
  'no TIME in scripts': (script) => script.replaceAll(/(['"])TIME\1/giu, `'MULTI'`),
  'channels have slots': (script) => script.replace(/^(?:#!.*\n)?/u, (flags) => flags + CHANNEL_GUARD),
};

/** Starts a fake serverless cache that enforces `rules`. `args` go to the Redis server. */
export async function startServerlessCache(
  rules: readonly ServerlessRule[],
  args: readonly string[] = [],
): Promise<ServerlessCache> {
  const port = await startScriptProxy(rules, () => server.port);
  const server: RedisServer = await startBareCluster(['--cluster-announce-port', String(port), ...args]);
  return {
    url: `redis://127.0.0.1:${port}`,
    port,
    connection: { cluster: [{ host: '127.0.0.1', port }] },
    command: (...words) => server.command(...words),
  };
}

/** Starts a standalone server behind a proxy that makes `TIME` fail in scripts. */
export async function startServerWithoutTime(): Promise<Omit<ServerlessCache, 'connection'>> {
  const server = await startRedis();
  const port = await startScriptProxy(['no TIME in scripts'], () => server.port);
  return { url: `redis://127.0.0.1:${port}`, port, command: (...words) => server.command(...words) };
}

/** Starts a proxy that applies the rules to each script, and passes everything else unchanged. Returns its port. */
async function startScriptProxy(rules: readonly ServerlessRule[], serverPort: () => number): Promise<number> {
  const rewrittenShas = new Map<string, string>();
  const applyRules = (frame: string): string => {
    const [name = '', script = '', ...rest] = wordsOf(frame);
    if (/^evalsha$/iu.test(name)) return encodeRequest([name, rewrittenShas.get(script) ?? script, ...rest]);
    if (!/^eval$/iu.test(name)) return frame;

    const rewritten = rules.reduce((text, rule) => REWRITES[rule](text), script);
    rewrittenShas.set(shaOf(script), shaOf(rewritten));
    return encodeRequest([name, rewritten, ...rest]);
  };

  const sockets = new Set<Socket>();
  const proxy = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ host: '127.0.0.1', port: serverPort(), noDelay: true });
    for (const socket of [client, upstream]) {
      sockets.add(socket);
      socket.on('error', () => undefined).on('close', () => sockets.delete(socket));
    }
    client.on('close', () => upstream.end());
    upstream.on('close', () => client.end());

    const frames = new RespFrames();
    client.on('data', (chunk: Buffer) => upstream.write(frames.push(chunk).map(applyRules).join(''), 'latin1'));
    upstream.on('data', (chunk: Buffer) => client.write(chunk));
  });
  markAsRelay(proxy);
  proxy.listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  cleanUp(() => {
    sockets.forEach((socket) => socket.destroy());
    proxy.close();
  });
  return (proxy.address() as AddressInfo).port;
}

/** Encodes a command as a RESP request. The words are latin1 strings, so their lengths are byte counts. */
function encodeRequest(words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
}

function shaOf(script: string): string {
  return createHash('sha1').update(script, 'latin1').digest('hex');
}
