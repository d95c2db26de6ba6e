'use strict';

// LangChain and Redis OM take a client of node-redis 4.
const { createClient } = require('redis-4');
const { until } = require('./survive');

const url = `redis://127.0.0.1:${process.argv[2]}`;
const connect = () => createClient({ url }).connect();

/** Stands in for a model: a text's vector counts these words. */
const topics = ['cat', 'dog', 'fish', 'bird'];
const embed = (text) => topics.map((topic) => text.split(topic).length - 1);
const embeddings = { embedQuery: async (text) => embed(text), embedDocuments: async (texts) => texts.map(embed) };

/** Lets the test kill the leader, and waits for the next one. */
async function failover() {
  const client = await connect();
  console.log('ready');
  await until(() => client.get('new leader').catch(() => null));
  await client.quit();
}

module.exports = { url, connect, embeddings, dimensions: topics.length, failover };
