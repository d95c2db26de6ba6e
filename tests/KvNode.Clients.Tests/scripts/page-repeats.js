'use strict';

// A browser sends a request again if its connection breaks before the reply. No write of the page may run twice for that, also behind a balancer.
// The arguments are the HTTP ports of the members.

const assert = require('node:assert');
const { once } = require('node:events');
const http = require('node:http');
const { buffer } = require('node:stream/consumers');
const { withBrowser, confirm, openView, replyTo, search, send, showValue } = require('./browser.js');

const PORTS = process.argv.slice(2);
const MAY_HAVE_RUN = /No reply: .*The command may have run\./;

// Each chooses the member for a request.
let turn = 0;
const nextPort = () => PORTS[turn++ % PORTS.length];
const BALANCERS = {
  'one node': () => PORTS[0],
  'by connection': (request) => request.socket.chosenPort ??= nextPort(),
  'by request': nextPort,
};

// The proxy lets a node run the next request that has `word`, and then loses the reply by `fail`. It counts the copies that a node has run.
let cut = null;

function startProxy(choosePort) {
  return http.createServer(async (request, response) => {
    const body = await buffer(request);
    const { method, url: path, headers } = request;
    const [answer] = await once(http.request({ host: '127.0.0.1', port: choosePort(request), method, path, headers }).end(body), 'response');
    const reply = await buffer(answer);
    const hasWord = cut && (body.includes(`"${btoa(cut.word)}"`) || body.includes(`/${cut.word}/`));
    if (hasWord && !path.includes('permissions') && answer.statusCode === 200 && ++cut.runs === 1) {
      await cut.meanwhile?.();
      cut.fail(response);
    } else {
      response.writeHead(answer.statusCode, answer.headers).end(reply);
    }
  }).listen(0, '127.0.0.1');
}

const reset = (response) => response.socket.resetAndDestroy();
const badGateway = (response) => response.writeHead(502).end();

async function runsOnce(word, act, { fail = reset, meanwhile } = {}) {
  cut = { word, fail, meanwhile, runs: 0 };
  const outcome = await act();
  assert.equal(cut.runs, 1, `${word} has run ${cut.runs} times`);
  assert.match(outcome, MAY_HAVE_RUN);
  cut = null;
}

const textOf = (page, selector, hasText) => page.locator(selector).filter({ hasText }).textContent();

async function typedWrites(page) {
  await send('DEL', 'counter');
  for (let i = 1; i <= 3; i++) {
    assert.equal(await replyTo(page, 'INCR counter'), `(integer) ${i}`);
  }
  await runsOnce('INCR', () => replyTo(page, 'INCR counter'));
  await runsOnce('INCR', () => replyTo(page, 'INCR counter'), { fail: badGateway });
  assert.equal(await replyTo(page, 'GET counter'), '"5"');
}

// A client writes the key anew before the repeat arrives, and the repeat must not delete it.
async function buttons(page) {
  const meanwhile = () => send('SET', 'job', 'second');
  await send('SET', 'job', 'first');
  await showValue(page, 'job', 'first');
  await page.locator('#value').getByRole('button', { name: 'Delete' }).click();
  await runsOnce('DEL', () => confirm(page).then(() => textOf(page, '#value', /is deleted|had gone|not confirmed/)), { meanwhile });

  await search(page, 'job');
  await page.getByRole('button', { name: 'Delete all' }).click();
  await runsOnce('PDEL', () => confirm(page).then(() => textOf(page, '#deletion', /deleted|not confirmed/)), { meanwhile });
  assert.equal(await send('GET', 'job'), 'second');

  await openView(page, 'usage');
  await runsOnce('START', () => page.locator('#record').click().then(() => textOf(page, '#record-problem', /./)));
  await send('HOTKEYS', 'STOP');

  await openView(page, 'cluster');
  await page.getByRole('button', { name: 'Make leader' }).first().click();
  await runsOnce('TRANSFER', () => confirm(page).then(() => textOf(page, '#outcome', /leads now|No reply|ERR/)));
}

withBrowser(async (open) => {
  for (const [name, choosePort] of Object.entries(BALANCERS)) {
    console.log(name);
    const proxy = startProxy(choosePort);
    await once(proxy, 'listening');
    const page = await open({ at: `http://127.0.0.1:${proxy.address().port}/`, expectsFailures: true });
    await typedWrites(page);
    if (name === 'by request') {
      await buttons(page);
    }
    await page.close();
    proxy.close().closeAllConnections();
  }
});
