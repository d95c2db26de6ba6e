'use strict';

const assert = require('assert');
const { Annotation, Command, START, StateGraph, interrupt } = require('@langchain/langgraph');
const { RedisSaver } = require('@langchain/langgraph-checkpoint-redis');
const { RedisStore } = require('@langchain/langgraph-checkpoint-redis/store');
const { url, embeddings, dimensions, failover } = require('./search');

const thread = (id) => ({ configurable: { thread_id: id } });
const keys = (items) => items.map(({ key }) => key);

/** A graph that stops for a person's answer. */
const compile = (checkpointer) => new StateGraph(Annotation.Root({ log: Annotation({ reducer: (a, b) => a.concat(b), default: () => [] }) }))
  .addNode('draft', () => ({ log: ['drafted'] }))
  .addNode('review', () => ({ log: [interrupt('approve?')] }))
  .addEdge(START, 'draft')
  .addEdge('draft', 'review')
  .compile({ checkpointer });

async function steps(graph, id, options) {
  const found = [];
  for await (const state of graph.getStateHistory(thread(id), options)) {
    found.push(state.metadata.step);
  }

  return found.sort();
}

async function resume() {
  const saver = await RedisSaver.fromUrl(url);
  const graph = compile(saver);
  assert.deepStrictEqual((await graph.getState(thread('order-1'))).next, ['review']);
  assert.deepStrictEqual(await graph.invoke(new Command({ resume: 'approved' }), thread('order-1')), { log: ['order-1', 'drafted', 'approved'] });
  assert.deepStrictEqual(await steps(graph, 'order-1'), [-1, 0, 1, 2]);
  assert.deepStrictEqual(await steps(graph, 'order-1', { filter: { source: 'input' } }), [-1]);
  await saver.deleteThread('order-1');
  assert.deepStrictEqual(await steps(graph, 'order-1'), []);
  assert.deepStrictEqual(await steps(graph, 'order-2'), [-1, 0, 1]);
  await saver.end();
}

async function recall(store) {
  assert.deepStrictEqual((await store.get(['users', 'ada'], 'pet-1')).value, { text: 'a cat', age: 3 });
  assert.strictEqual(await store.get(['users', '42'], 'pet-1'), null);
  assert.deepStrictEqual(keys(await store.search(['users', 'ada'])).sort(), ['pet-1', 'pet-2']);
  assert.deepStrictEqual(keys(await store.search(['users'], { filter: { age: { $gt: 4 } } })), ['pet-2']);
  assert.deepStrictEqual(await store.listNamespaces({ prefix: ['users'] }), [['users', '42'], ['users', 'ada']]);
  const nearest = await store.search(['users'], { query: 'cat', limit: 2 });
  assert.deepStrictEqual(nearest.map(({ key, score }) => [key, score.toFixed(2)]), [['pet-1', '1.00'], ['pet-2', '0.85']]);

  await store.put(['users', 'ada'], 'pet-1', { text: 'a bird' });
  assert.deepStrictEqual(keys(await store.search([], { query: 'bird', limit: 1 })), ['pet-1']);
  await store.delete(['users', 'ada'], 'pet-2');
  assert.deepStrictEqual(keys(await store.search(['users', 'ada'])), ['pet-1']);
}

async function main() {
  // The library only logs an index that it cannot create.
  console.error = (...words) => assert.fail(words.join(' '));
  const saver = await RedisSaver.fromUrl(url);
  for (const id of ['order-1', 'order-2']) {
    await compile(saver).invoke({ log: [id] }, thread(id));
  }

  await saver.end();
  const store = await RedisStore.fromConnString(url, { index: { dims: dimensions, embed: embeddings } });
  await store.put(['users', 'ada'], 'pet-1', { text: 'a cat', age: 3 });
  await store.put(['users', 'ada'], 'pet-2', { text: 'a dog that likes the cat', age: 7 });
  await store.put(['users', '42'], 'pet-3', { text: 'a fish', age: 1 });
  await store.put(['shops'], 'offer', { text: 'cat food' });
  await failover();
  await resume();
  await recall(store);
  await store.close();
}

main();
