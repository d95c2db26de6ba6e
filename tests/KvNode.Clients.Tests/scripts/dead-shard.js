// ioredis at its defaults sends pipelines that read at a dead shard, and count at a healthy one.
const assert = require("node:assert/strict");
const Redis = require("ioredis");

async function main() {
  const redis = new Redis(Number(process.argv[2]), "127.0.0.1");
  for (let i = 1; i <= Number(process.argv[3]); i++) {
    const [[error], count] = await redis.pipeline().get("{b}").incr("{a}ioredis").exec();
    assert.match(error.message, /^SHARDDOWN /);
    assert.deepEqual(count, [null, i]);
  }

  await redis.quit();
}

main();
