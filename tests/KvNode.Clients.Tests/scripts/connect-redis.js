'use strict';

const assert = require('assert');
const http = require('http');
const session = require('express-session');
const { createClient } = require('redis');
const { throughFailover, until } = require('./survive');

// The package exports itself only to `import`, which does not look at NODE_PATH.
const { RedisStore } = require(`${process.env.NODE_PATH}/connect-redis/dist/connect-redis.js`);

const [node, ...cluster] = process.argv.slice(2).map(Number);

/** A web application that counts the pages each user has seen, in the user's session. */
async function start(port) {
  const client = await createClient({ url: `redis://127.0.0.1:${port}` }).on('error', () => {}).connect();
  const store = new RedisStore({ client, prefix: 'myapp:' });
  const sessions = session({ store, resave: false, saveUninitialized: false, secret: 'keyboard cat' });
  const server = http.createServer((request, response) => {
    const answer = (error) => {
      response.statusCode = error ? 500 : 200;
      response.end(JSON.stringify({ user: request.session?.user, pages: request.session?.pages }));
    };
    sessions(request, response, (error) => {
      if (error) {
        answer(error);
      } else if (request.url === '/logout') {
        request.session.destroy(answer);
      } else {
        request.session.user ??= request.url;
        request.session.pages = (request.session.pages ?? 0) + 1;
        request.session.save(answer);
      }
    });
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  return { client, store, server, url: `http://127.0.0.1:${server.address().port}` };
}

/** A browser keeps its cookie. */
function browser() {
  let cookie = '';
  return async (application, path) => {
    const response = await fetch(application.url + path, { headers: { cookie } });
    cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie;
    const { user, pages } = await response.json();
    return { isOk: response.ok, user, pages };
  };
}

async function stop({ client, server }) {
  server.closeAllConnections();
  server.close();
  await client.close();
}

async function everyday() {
  const application = await start(node);
  const [ada, alan] = [browser(), browser()];
  assert.deepStrictEqual(await ada(application, '/ada'), { isOk: true, user: '/ada', pages: 1 });
  assert.deepStrictEqual(await alan(application, '/alan'), { isOk: true, user: '/alan', pages: 1 });
  assert.deepStrictEqual(await ada(application, '/news'), { isOk: true, user: '/ada', pages: 2 });
  const { store, client } = application;
  assert.strictEqual(await store.length(), 2);
  assert.deepStrictEqual((await store.all()).map(({ user }) => user).sort(), ['/ada', '/alan']);
  const [id] = await store.ids();
  assert((await client.ttl(`myapp:${id}`)) > 86_000);
  await ada(application, '/logout');
  assert.deepStrictEqual(await ada(application, '/grace'), { isOk: true, user: '/grace', pages: 1 });
  await store.clear();
  assert.strictEqual(await store.length(), 0);
  await stop(application);
}

/** A user stays logged in while the leader dies, and each page that was acknowledged is counted, whichever server answers. */
async function survive() {
  const applications = await Promise.all(cluster.map(start));
  const ada = browser();
  let [pages, unknown] = [0, 0];
  const open = async (application) => {
    const page = await ada(application, '/ada');
    if (!page.isOk) {
      unknown++;
      return;
    }

    assert(page.user === '/ada' && page.pages > pages && page.pages <= pages + unknown + 1, `${JSON.stringify(page)} after ${pages} and ${unknown}`);
    [pages, unknown] = [page.pages, 0];
  };
  await throughFailover((key) => applications[0].client.get(key), (i) => open(applications[i % 2]));
  for (const application of applications.slice(0, 2)) {
    const wanted = pages + 10;
    await until(() => open(application).then(() => pages >= wanted));
  }

  await Promise.all(applications.map(stop));
}

everyday().then(survive);
