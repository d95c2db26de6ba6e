'use strict';

// Three clients of each library meet three nodes through one address. One of them loses its node.

const assert = require('assert');
const { GlideClient } = require('@valkey/valkey-glide');
const { Queue, Worker } = require('bullmq');
const Redis = require('ioredis');
const { createClient } = require('redis');
const { throughFailover, until } = require('./survive');

const address = { host: '127.0.0.1', port: Number(process.argv[2]) };
const quiet = (emitter) => emitter.on('error', () => {});
const succeed = (action) => until(() => action().then(() => true, () => false));

/** Each returns a function that runs a command. */
const libraries = {
  async ioredis() {
    const client = quiet(new Redis(address));
    return (words) => client.call(...words);
  },
  async redis() {
    const client = await quiet(createClient({ socket: address })).connect();
    return (words) => client.sendCommand(words);
  },
  async glide() {
    const client = await GlideClient.createClient({ addresses: [address], requestTimeout: 60000, advancedConfiguration: { connectionTimeout: 60000 } });
    return (words) => client.customCommand(words);
  },
};

async function main() {
  const clients = [];
  for (const [name, connect] of Object.entries(libraries)) {
    for (let i = 0; i < 3; i++) {
      clients.push(await connect());
      assert.strictEqual(await clients.at(-1)(['SET', name, 'value']), 'OK');
    }
  }

  const connection = { ...address, maxRetriesPerRequest: null };
  const ran = new Set();
  for (let i = 0; i < 3; i++) {
    const options = { connection, lockDuration: 2000, stalledInterval: 1000, maxStalledCount: 100 };
    await quiet(new Worker('jobs', async (job) => void ran.add(job.data), options)).waitUntilReady();
  }

  const queue = quiet(new Queue('jobs', { connection }));
  await until(async () => (await queue.getWorkers().catch(() => [])).length === 3);

  // A library may send a command again whose connection broke, so these writes may be repeated.
  let turns = 0;
  await throughFailover((key) => clients[0](['GET', key]), async (turn) => {
    await Promise.all(clients.map((call, i) => succeed(() => call(['SADD', 'js', `${i} ${turn}`]))));
    await succeed(() => queue.add('job', turn, { jobId: `job-${turn}` }));
    turns = turn;
  });
  assert.strictEqual(await clients[0](['SCARD', 'js']), turns * clients.length);
  await until(() => ran.size === turns);
  process.exit(0);
}

main();
