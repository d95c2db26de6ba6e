'use strict';

// As connect.py, for ioredis.

const { throughFailover, until } = require('./survive');

const [block, mode] = process.argv.slice(2);

async function main() {
  const client = new Function('require', `${block}; return client;`)(require);
  await client.ping();
  if (mode === 'failover') {
    await throughFailover((key) => client.get(key), () => {});
    await until(() => client.set('js', 1).catch(() => false));
  }

  client.disconnect();
}

main();
