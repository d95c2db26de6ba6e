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

// JSON has null in the place of NaN.
async function laterSeries(client) {
  const { ts } = client;
  await ts.create('gaps', { LABELS: { room: 'b', kind: 't' } });
  await ts.create('none', { LABELS: { room: 'b' } });
  await ts.createRule('gaps', 'd', 'COUNTALL', 10);
  await ts.mAdd([{ key: 'gaps', timestamp: 1, value: 3 }, { key: 'gaps', timestamp: 2, value: NaN }]);
  assert(Number.isNaN((await ts.get('gaps')).value));
  const AGGREGATION = { types: ['MAX', 'COUNTNAN'], timeBucket: 10 };
  const buckets = [{ timestamp: 0, values: [3, 1] }];
  same([await ts.rangeMultiAggr('gaps', '-', '+', { AGGREGATION }), await ts.revRangeMultiAggr('gaps', '-', '+', { AGGREGATION })], [buckets, buckets]);
  same(await ts.mRangeMultiAggr('-', '+', 'room=b', { AGGREGATION, EXCLUDEEMPTY: true }), { gaps: buckets });
  same((await ts.mRangeGroupBy(2, 2, 'room=b', { label: 'room', REDUCE: 'COUNTNAN' }))['room=b'].samples, [{ timestamp: 2, value: 1 }]);
  same([await ts.queryLabels(), await ts.queryLabelValues('room', 'kind=t')], [['kind', 'room'], ['b']]);
  same(await ts.nRange(['gaps', 's'], 0, 2), [{ timestamp: 1, values: [3, 1.5] }, { timestamp: 2, values: [null, 2.5] }]);
  const joined = await ts.nRevRange(['gaps', 's'], '-', '+', { AGGREGATION: { types: [['MIN', 'COUNTALL'], ['SUM']], timeBucket: 10 } });
  same(joined, [{ timestamp: 10, values: [null, null, 10] }, { timestamp: 0, values: [3, 2, 4] }]);
  same(await ts.read('gaps', '-', { MAX_COUNT: 1 }), [{ timestamp: 1, value: 3 }]);
  same(await ts.read('gaps', '$', { BLOCK: { milliseconds: 10 } }), []);
  const writer = await client.duplicate().connect();
  const [awaited] = await Promise.all([ts.read('gaps', 3, { BLOCK: { milliseconds: 0 } }), writer.ts.add('gaps', 3, 4)]);
  same(awaited, [{ timestamp: 3, value: 4 }]);
  await writer.close();
}

(async () => {
  for (const RESP of [2, 3]) {
    const client = await createClient({ url: `redis://127.0.0.1:${process.argv[2]}`, RESP }).connect();
    await client.flushAll();
    await filters(client);
    await series(client);
    await laterSeries(client);
    await client.close();
  }
})().catch(error => {
  console.error(error);
  process.exit(1);
});
