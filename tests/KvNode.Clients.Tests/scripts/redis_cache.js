'use strict';

const assert = require('assert');
const { createClient, BasicClientSideCache } = require('redis');
const { until } = require('./survive');

const [, ...cluster] = process.argv.slice(2).map(Number);

const connect = (port, options) => createClient({ url: `redis://127.0.0.1:${port}`, RESP: 3, ...options }).on('error', () => {}).connect();

/** Each node's clients cache what they read, and another node's client writes. */
async function main() {
  const caches = cluster.map(() => new BasicClientSideCache({ ttl: 0, maxEntries: 0 }));
  const readers = await Promise.all(cluster.map((port, i) => connect(port, { clientSideCache: caches[i] })));
  const writer = await connect(cluster[0]);
  for (let i = 0; i < 50; i++) {
    await writer.set('cache:k', String(i));
    for (const reader of readers) {
      await until(async () => (await reader.get('cache:k')) === String(i));
      assert.strictEqual(await reader.get('cache:k'), String(i));
    }
  }

  // A late invalidation may turn a second read into a miss.
  for (const cache of caches) {
    assert(cache.stats().hitCount >= 25, 'the cache was not used');
  }

  console.log('ready');
  await Promise.all([...readers, writer].map((client) => client.close()));
}

main();
