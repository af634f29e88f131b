import type { Backend } from '../redis/open-backend.js';
import { ShopSetting } from '../shop-setting.js';
import { News } from '../stage/news.js';
import { openStage } from '../stage/open-stage.js';
import { Parts } from '../stage/parts.js';
import { ShopChild } from './shop-child.js';
import { Status } from './status.js';
import { watchRedis } from './watch-redis.js';

/** Runs the page on `port`, and the processes of the shop, until `interrupted` resolves. */
export async function launch({ redisUrl, own }: Backend, port: number, interrupted: Promise<void>): Promise<void> {
  const news = new News();
  const names = redisUrl === undefined ? ['shop-1'] : ['shop-1', 'shop-2'];
  const stageUrl = `http://127.0.0.1:${port}`;
  const shops = names.map((name) => new ShopChild(new ShopSetting(name, stageUrl, redisUrl), new Status(name, news)));
  const redis = new Status('Redis', news);
  if (redisUrl !== undefined) redis.set('up');
  own?.changes.subscribe((state) => redis.set(state));
  const endWatch = redisUrl === undefined || own !== undefined ? undefined : watchRedis(redisUrl, redis);
  const opening = openStage(port, new Parts(shops, own, redisUrl), news);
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
    news.end();
    await Promise.all(shops.map((shop) => shop.close()));
    await opening.then((stage) => stage.close());
  }
}
