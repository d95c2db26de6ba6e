'use strict';

// The cluster clients of ioredis and node-redis count in many slots, while those move and the leaders of both shards die.

const Redis = require('ioredis');
const { createCluster } = require('redis');
const { throughFailover, until } = require('./survive');

const [library, ...ports] = process.argv.slice(2);
const nodes = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));

// A command whose connection breaks ends with an error: sent again, an increment could be made twice.
const libraries = {
  ioredis: async () => new Redis.Cluster(nodes, {
    retryDelayOnFailover: 0,
    redisOptions: { maxRetriesPerRequest: 0, autoResendUnfulfilledCommands: false },
  }).on('error', () => {}),
  redis: () => createCluster({
    rootNodes: nodes.map((socket) => ({ socket })),
    defaults: { disableOfflineQueue: true },
    topologyRefreshOnReconnectionAttemptStrategy: 100,
  }).on('error', () => {}).connect(),
};

async function main() {
  const client = await libraries[library]();
  const counters = Array.from({ length: 8 }, (_, i) => ({ key: `count:${library}:${i}`, last: 0, unknown: 0 }));
  const count = async (counter) => {
    const number = await client.incr(counter.key).catch(() => null);
    if (number === null) {
      counter.unknown++;
      return false;
    }

    counter.unknown -= number - counter.last - 1;
    if (number <= counter.last || counter.unknown < 0) {
      throw new Error(`${counter.key} is ${number} after ${counter.last}`);
    }

    counter.last = number;
    return true;
  };

  await throughFailover((key) => client.get(key), () => Promise.all(counters.map(count)));
  await Promise.all(counters.map((counter) => until(() => count(counter))));
  console.log(counters.map(({ last, unknown }) => `${last} (${unknown} failed)`).join(', '));
  process.exit(0);
}

main();
