import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { validate } from '@langchain/langgraph-checkpoint-validation';
import { createClient } from 'redis-4';

const url = process.env.REDIS_URL;
const admin = await createClient({ url }).connect();

validate({
  checkpointerName: '@langchain/langgraph-checkpoint-redis',
  createCheckpointer: () => admin.flushDb().then(() => RedisSaver.fromUrl(url)),
  destroyCheckpointer: (saver) => saver.end(),
  afterAll: () => admin.quit(),
});
