'use strict';

// node-redis sends the commands of Bloom filters and time series by its typed methods, in both protocols.

const assert = require('assert');
const { createClient, RESP_TYPES } = require('redis');

const same = (actual, expected) => assert.deepStrictEqual(JSON.parse(JSON.stringify(actual)), expected);

async function filters(client) {
  const { bf } = client;
  same(await bf.reserve('f', 0.001, 50, { EXPANSION: 3 }), 'OK');
  same([await bf.add('f', 'a'), await bf.mAdd('f', ['a', 'b']), await bf.insert('f', 'c', { NOCREATE: true })], [true, [false, true], [true]]);
  const binary = client.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer }).bf;
  for (let part = await binary.scanDump('f', 0); part.iterator !== 0; part = await binary.scanDump('f', part.iterator)) {
    await bf.loadChunk('g', part.iterator, part.chunk);
  }
  same([await bf.exists('g', 'c'), await bf.mExists('g', ['b', 'd']), await bf.card('g'), (await bf.info('g')).Capacity], [true, [true, false], 3, 50]);
}

async function series({ ts }) {
  await ts.create('s', { LABELS: { room: 'a' } });
  await ts.create('d');
  await ts.alter('s', { RETENTION: 9000 });
  await ts.createRule('s', 'd', 'AVG', 10);
  same([await ts.add('s', 1, 1.5), await ts.mAdd([{ key: 's', timestamp: 2, value: 2.5 }, { key: 's', timestamp: 11, value: 4 }])], [1, [2, 11]]);
  same([await ts.incrBy('s', 3, { TIMESTAMP: 12 }), await ts.decrBy('s', 1, { TIMESTAMP: 13 }), await ts.del('s', 12, 12)], [12, 13, 1]);
  const last = { timestamp: 13, value: 6 };
  same(await ts.get('d', { LATEST: true }), { timestamp: 10, value: 5 });
  same((await ts.range('s', '-', '+', { AGGREGATION: { type: 'AVG', timeBucket: 10 } })).map(sample => sample.value), [2, 5]);
  same([await ts.revRange('s', '-', '+', { COUNT: 1 }), await ts.queryIndex('room=a')], [[last], ['s']]);
  same(await ts.mGetWithLabels('room=a'), { s: { labels: { room: 'a' }, sample: last } });
  same((await ts.mRange('-', '+', 'room=a')).s.length, 4);
  same((await ts.mRevRangeWithLabelsGroupBy('-', '+', 'room=a', { label: 'room', REDUCE: 'MAX' }, { COUNT: 1 }))['room=a'].samples, [last]);
  const info = await ts.infoDebug('s');
  same([info.totalSamples, info.retentionTime, (await ts.info('d')).sourceKey], [4, 9000, 's']);
  same(await ts.deleteRule('s', 'd'), 'OK');
}

(async () => {
  for (const RESP of [2, 3]) {
    const client = await createClient({ url: `redis://127.0.0.1:${process.argv[2]}`, RESP }).connect();
    await client.flushAll();
    await filters(client);
    await series(client);
    await client.close();
  }
})().catch(error => {
  console.error(error);
  process.exit(1);
});
