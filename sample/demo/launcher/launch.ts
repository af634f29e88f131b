import type { Backend } from '../redis/open-backend.js';
import { ShopSettings } from '../shop-settings.js';
import { EventFeed } from '../control/event-feed.js';
import { startControlServer } from '../control/start-control-server.js';
import { Processes } from '../control/processes.js';
import { ShopChild } from './shop-child.js';
import { Status } from './status.js';
import { watchRedis } from './watch-redis.js';

/** Runs the control server on `port`, and the shop processes, until `interrupted` resolves. */
export async function launch({ redisUrl, own }: Backend, port: number, interrupted: Promise<void>): Promise<void> {
  const feed = new EventFeed();
  const names = redisUrl === undefined ? ['shop-1'] : ['shop-1', 'shop-2'];
  const controlUrl = `http://127.0.0.1:${port}`;
  const shops = names.map(
    (name) => new ShopChild(new ShopSettings(name, controlUrl, redisUrl), new Status(name, feed)),
  );
  const redis = new Status('Redis', feed);
  if (redisUrl !== undefined) redis.set('up');
  own?.changes.subscribe((state) => redis.set(state));
  const endWatch = redisUrl === undefined || own !== undefined ? undefined : watchRedis(redisUrl, redis);
  const opening = startControlServer(port, new Processes(shops, own, redisUrl), feed);
  try {
    await Promise.all([opening, ...shops.map((shop) => shop.opened())]);
    const pids = shops.map(({ name, pid }) => `${name} (pid ${pid ?? 'none'})`);
    console.log(
      `${pids.join(' and ')} ${pids.length > 1 ? 'are' : 'is'} running. Open this page:\n\n  http://localhost:${port}\n\nctrl-c ends it.`,
    );
    await interrupted;
    console.log('\nClosing…');
  } finally {
    endWatch?.();
    feed.end();
    await Promise.all(shops.map((shop) => shop.close()));
    await opening.then((server) => server.close());
  }
}
