'use strict';

// Clients of ioredis count on connections that the nodes close at each change of the shards. The library sends all unanswered commands again.

const assert = require('assert');
const Redis = require('ioredis');
const { until } = require('./survive');

const IN_FLIGHT = 16;

const listeners = {
  events: (client) => client.psubscribe('__keyevent@0__:expired'),
  tracking: (client) => client.call('CLIENT', 'TRACKING', 'ON', 'BCAST', 'PREFIX', 'other:'),
};

async function count(name, key, state) {
  const client = new Redis({ host: '127.0.0.1', port: Number(process.argv[2]) }).on('error', () => {});
  let connections = 0;
  client.on('ready', () => {
    connections++;
    listeners[name](client).then(() => state.listening.add(key), () => {});
  });

  let calls = 0;
  await Promise.all(Array.from({ length: IN_FLIGHT }, async () => {
    while (!state.isOver) {
      calls++;
      await client.incr(key);
    }
  }));
  assert.strictEqual(Number(await client.get(key)), calls, `${key} after ${connections} connections`);
  assert(connections > 1, `${key} was never closed`);
  console.log(`${key}: ${calls} calls on ${connections} connections`);
}

async function main() {
  const state = { listening: new Set(), isOver: false };
  const counters = Object.keys(listeners).flatMap((name) => ['a', 'b', 'c'].map((tag) => count(name, `${name}:{${tag}}`, state)));
  const observer = new Redis({ host: '127.0.0.1', port: Number(process.argv[2]) }).on('error', () => {});
  await until(() => state.listening.size === counters.length);
  console.log('ready');
  await until(() => observer.get('over'));
  state.isOver = true;
  await Promise.all(counters);
  process.exit(0);
}

main();
