'use strict';

// Valkey GLIDE at a follower, which it takes only with the static mode; or as a client of Redis Cluster, which finds the leader.

const assert = require('assert');
const { GlideClient, GlideClusterClient, NodeDiscoveryMode } = require('@valkey/valkey-glide');
const { count } = require('./survive');

const isCluster = process.argv[2] === 'cluster';
const addresses = process.argv.slice(-2).map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const patient = { requestTimeout: 60000, advancedConfiguration: { connectionTimeout: 60000 } };

async function main() {
  const client = await (isCluster
    ? GlideClusterClient.createClient({ addresses, ...patient })
    : GlideClient.createClient({ addresses: [addresses[0]], nodeDiscoveryMode: NodeDiscoveryMode.Static, ...patient }));
  assert.strictEqual(await client.set('glide', 'value'), 'OK');

  // The cluster client sends a command again whose connection broke, so the increment is one that may be repeated.
  let turn = 0;
  await count('glide', {
    increment: (key) => client.sadd(key, [`${++turn}`]),
    get: (key) => key.startsWith('count:') ? client.scard(key) : client.get(key),
  });
  client.close();
}

main();
