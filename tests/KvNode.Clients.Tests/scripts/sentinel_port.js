'use strict';

// ioredis or node-redis has a password for the data, and none for the Sentinel ports.

const Redis = require('ioredis');
const { createSentinel } = require('redis');
const { count, until } = require('./survive');

const [library, ...ports] = process.argv.slice(2);
const sentinels = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const [name, password] = ['orders', 'secret'];

const libraries = {
  // It knows only the node that dies, and must learn the other Sentinels from it.
  ioredis: async () => new Redis({
    sentinels: [sentinels[0]], name, password, failoverDetector: true, maxRetriesPerRequest: 0, autoResendUnfulfilledCommands: false,
  }).on('error', () => {}),
  redis: () => createSentinel({ name, sentinelRootNodes: sentinels, nodeClientOptions: { password } }).on('error', () => {}).connect(),
};

async function main() {
  const client = await libraries[library]();
  const heard = new Set();
  const listener = new Redis(sentinels[1]).on('message', (_, message) => heard.add(message.split(' ')[0]));
  await listener.subscribe('+switch-master');

  // node-redis sends a command again whose connection broke, so the increment is one that may be repeated.
  let turn = 0;
  const add = library === 'redis' ? (key) => client.sAdd(key, `${++turn}`) : (key) => client.incr(key);
  const get = (key) => library === 'redis' && key.startsWith('count:') ? client.sCard(key) : client.get(key);
  await count(library, { increment: add, get });
  await until(() => heard.has(name) && heard.has('mymaster'));
  process.exit(0);
}

main();
