// node start.js IMAGE: starts the image as a test suite starts Redis's, and prints what its clients see.
const { mkdtempSync } = require('node:fs');
const { RedisContainer } = require('@testcontainers/redis');
const { createClient } = require('redis');

const describe = () => new RedisContainer(process.argv[2]).withStartupTimeout(600_000);

async function ask(container, ...command) {
  const client = await createClient({ url: container.getConnectionUrl(), socket: { connectTimeout: 60_000 } }).connect();
  try {
    return await client.sendCommand(command);
  } finally {
    client.destroy();
  }
}

async function main() {
  const plain = await describe().start();
  console.log(await ask(plain, 'SET', 'key', 'value'), (await plain.executeCliCmd('GET', ['key'])).trim());
  await plain.stop();

  const folder = mkdtempSync('/tmp/volume-');
  const kept = await describe().withPassword('secret').withPersistence(folder).start();
  await ask(kept, 'MSET', 'first', 'data', 'second', 'write');
  await kept.restart();
  console.log(...await ask(kept, 'MGET', 'first', 'second'));
  await kept.stop();
}

main().catch(error => {
  console.error(error);
  process.exit(1);
});
