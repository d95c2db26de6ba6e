// Two test suites at once, and then a third, each with a server of its own. REDISMS_SYSTEM_BINARY names the program.
const { RedisMemoryServer } = require('redis-memory-server');
const Redis = require('ioredis');

async function suite() {
  const server = new RedisMemoryServer();
  const client = new Redis({ host: await server.getHost(), port: await server.getPort() });
  const count = await client.incr('suites');
  client.disconnect();
  await server.stop();
  return count;
}

Promise.all([suite(), suite()]).then(async counts => console.log(...counts, await suite()));
