import { checkWritable } from '../../../../lib/locks/stores/connection/check-writable.js';
import { Session } from '../../../../lib/locks/stores/connection/session.js';
import { clientsLike } from '../../../support/clients-like.js';

/** Opens a connection and gives it up at once. Nothing else keeps the process alive. */
await new Promise<void>((resolve) => {
  const { createClient } = clientsLike(process.env.REDIS_URL);
  const link = new Session(
    { createClient, handshake: (client) => checkWritable(client, 'missing'), isBackground: false },
    {
      timeouts: { openingTimeout: 2_000, commandTimeout: 1_000 },
      ...{ onOpen: () => resolve(void link.destroy()), onClose: () => undefined },
    },
  );
});
console.log('has given it up');
