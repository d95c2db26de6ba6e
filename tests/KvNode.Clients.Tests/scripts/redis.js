'use strict';

const assert = require('assert');
const { createClient } = require('redis');
const { survive, until } = require('./survive');

const [node, ...cluster] = process.argv.slice(2).map(Number);

const connect = (port, RESP) => createClient({ url: `redis://127.0.0.1:${port}`, RESP }).on('error', () => {}).connect();

async function documents(client, key) {
  const { json } = client;
  assert.strictEqual(await json.set(key, '$', { name: 'é', n: 1, tags: ['a'] }, { NX: true }), 'OK');
  assert.strictEqual(await json.set(key, '$', {}, { NX: true }), null);
  assert.deepStrictEqual(await json.numIncrBy(key, '$.n', 1.5), [2.5]);
  assert.deepStrictEqual(await json.arrAppend(key, '$.tags', 'b', { c: null }), [3]);
  assert.deepStrictEqual(await json.arrPop(key, { path: '$.tags' }), [{ c: null }]);
  assert.deepStrictEqual(await json.type(key, { path: '$.n' }), ['number']);
  assert.strictEqual(await json.merge(key, '$', { n: null }), 'OK');
  assert.deepStrictEqual(await json.get(key), { name: 'é', tags: ['a', 'b'] });
  assert.deepStrictEqual(await json.mGet([key, 'nothing'], '$.name'), [['é'], null]);
  assert.strictEqual(await json.del(key), 1);
}

async function hybrid(client, index) {
  const vector = (x) => Buffer.from(new Float32Array([x]).buffer);
  await client.ft.create(index, { text: 'TEXT', v: { type: 'VECTOR', ALGORITHM: 'FLAT', TYPE: 'FLOAT32', DIM: 1, DISTANCE_METRIC: 'L2' } }, { PREFIX: index });
  await Promise.all(['cat', 'dog', 'fish'].map((text, i) => client.hSet(`${index}:${i}`, { text, v: vector(i) })));
  const { totalResults, results } = await client.ft.hybrid(index, {
    SEARCH: { query: 'dogs' },
    VSIM: { field: '@v', vector: '$q', method: { type: 'KNN', K: 2 } },
    COMBINE: { method: { type: 'RRF', CONSTANT: 0 }, YIELD_SCORE_AS: 'score' },
    LOAD: '@text',
    PARAMS: { q: vector(0) },
  });
  assert.deepStrictEqual([totalResults, results], [2, [{ score: '1.5', text: 'dog' }, { score: '1', text: 'cat' }]]);
  await client.ft.dropIndex(index, { DD: true });
}

async function everyday(RESP) {
  const client = await connect(node, RESP);
  const subscriber = await client.duplicate().on('error', () => {}).connect();
  const key = `redis:${RESP}`;
  assert.strictEqual(await client.set(key, 'value', { expiration: { type: 'EX', value: 100 } }), 'OK');
  assert.deepStrictEqual(await Promise.all([client.get(key), client.incr(`${key}:n`), client.mGet([key, 'nothing'])]), ['value', 1, ['value', null]]);
  await client.hSet(`${key}:h`, { name: 'ada' });
  assert.strictEqual((await client.hGetAll(`${key}:h`)).name, 'ada');
  await documents(client, `${key}:json`);
  await hybrid(client, `${key}:pets`);

  const heard = [];
  const take = (message, channel) => heard.push(`${channel} ${message}`);
  await subscriber.subscribe(`${key}:news`, take);
  await subscriber.pSubscribe(`${key}:*`, take);
  await subscriber.sSubscribe(`${key}:shard`, take);
  assert.strictEqual(await client.publish(`${key}:news`, 'hello'), 2);
  assert.strictEqual(await client.sPublish(`${key}:shard`, 'hello'), 1);
  await until(() => heard.length === 3);
  assert.deepStrictEqual(heard, [`${key}:news hello`, `${key}:news hello`, `${key}:shard hello`]);
  await subscriber.unsubscribe();
  await subscriber.pUnsubscribe();
  await subscriber.sUnsubscribe();
  assert.strictEqual(await subscriber.get(key), 'value');
  await client.close();
  await subscriber.close();
}

async function main() {
  await Promise.all([everyday(2), everyday(3)]);
  const client = await connect(cluster[1], 3);
  const subscriber = await connect(cluster[0], 3);
  await survive('redis', {
    increment: (key) => client.incr(key),
    get: (key) => client.get(key),
    publish: (channel, message) => client.publish(channel, message),
    subscribe: (channel, take) => subscriber.subscribe(channel, take),
  });
  await client.close();
  await subscriber.close();
}

main();
