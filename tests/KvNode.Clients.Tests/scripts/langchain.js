'use strict';

const assert = require('assert');
const { FluentRedisVectorStore, Num, RedisVectorStore, Tag, Text } = require('@langchain/redis');
const { connect, embeddings, failover } = require('./search');

const page = (pageContent, metadata) => ({ pageContent, metadata });
const texts = (documents) => documents.map(({ pageContent }) => pageContent);
const pages = [
  page('cat', { source: 'the pet-shop list', kind: 'mammal', year: 2020 }),
  page('cat and dog', { source: 'the farm list', kind: 'mammal', year: 2022 }),
  page('cat, fish and fish', { source: 'the harbor list', kind: 'mixed', year: 2024 }),
];

async function main() {
  const redisClient = await connect();
  const store = await RedisVectorStore.fromDocuments(pages, embeddings, { redisClient, indexName: 'pages' });
  const customSchema = [{ name: 'source', type: 'text' }, { name: 'kind', type: 'tag' }, { name: 'year', type: 'numeric' }];
  const fluent = await FluentRedisVectorStore.fromDocuments(pages, embeddings, { redisClient, indexName: 'fluent', customSchema });
  await failover();

  const scored = await store.similaritySearchWithScore('cat', 2);
  assert.deepStrictEqual(scored.map(([{ pageContent }, distance]) => [pageContent, distance.toFixed(3)]), [['cat', '0.000'], ['cat and dog', '0.293']]);
  assert.deepStrictEqual(scored[0][0].metadata, pages[0].metadata);
  assert.deepStrictEqual(texts(await store.similaritySearch('cat', 3, ['pet-shop', 'harbor'])), ['cat', 'cat, fish and fish']);
  assert.deepStrictEqual(texts(await fluent.similaritySearch('cat', 3, Tag('kind').eq('mammal').and(Num('year').gt(2020)))), ['cat and dog']);
  assert.deepStrictEqual(texts(await fluent.similaritySearch('cat', 3, Tag('kind').ne('mammal').or(Text('source').match('shops')))), ['cat', 'cat, fish and fish']);

  // The library numbers new keys by num_docs of FT.INFO, so a wrong count would overwrite a page.
  await store.addDocuments([page('bird', {})]);
  assert.deepStrictEqual(texts(await store.asRetriever(10).invoke('cat')), [...texts(pages), 'bird']);

  await store.delete({ deleteAll: true });
  assert.strictEqual(await store.checkIndexExists(), false);
  assert.deepStrictEqual(await redisClient.keys('doc:pages:*'), []);
  await redisClient.quit();
}

main();
