'use strict';

// Pages of other sites cannot send the requests of the console and of the deletion, and cannot frame the page.
// The browser maps all names under .test to 127.0.0.1.
//   HTTP_URL=http://127.0.0.1:PORT node page-sites.js PORT-FOR-THE-OTHER-SITES

const assert = require('node:assert');
const http = require('node:http');
const { send, withBrowser } = require('./browser');

const node = process.env.HTTP_URL;
const port = process.argv[2];

// Returns the statuses of the two requests. A page of another site can send both without a preflight.
async function sendAsThePageDoes(page, target) {
  const statuses = [];
  for (const [path, body] of [['/?strict=0', '/DEL/kept.raw'], ['/pipeline', '[["DEL","kept"]]']]) {
    const [response] = await Promise.all([
      page.waitForResponse(target + path),
      page.evaluate(([url, body]) => {
        void fetch(url, { method: 'POST', mode: 'no-cors', body }).catch(() => {});
      }, [target + path, body])]);
    statuses.push(response.status());
  }
  return statuses;
}

// The other sites have one page. A POST goes on to the node with all its headers, as it would if the site's name led there by now.
function serve(request, response) {
  if (request.method !== 'POST') {
    response.writeHead(200, { 'Content-Type': 'text/html' }).end(request.url === '/leave' ? `<script>location = '${node}/'</script>` : '<p>another site');
    return;
  }
  const options = { method: 'POST', headers: request.headers };
  request.pipe(http.request(node + request.url, options, (answer) => answer.pipe(response.writeHead(answer.statusCode))));
}

async function otherSite(open) {
  const page = await open({ at: `http://stranger.test:${port}`, isOtherSite: true });
  assert.deepEqual(await sendAsThePageDoes(page, node), [403, 403]);
}

// After DNS rebinding, the stranger's page has the same origin as the node.
async function rebinding(open) {
  const rebound = `http://stranger.test:${port}`;
  const page = await open({ at: rebound, isOtherSite: true });
  assert.deepEqual(await sendAsThePageDoes(page, rebound), [403, 403]);
}

// A frame would let a site lead a click to the button Delete. The node rejects a stranger's request. A request from its own origin passes,
// so there only the page's policy refuses the frame.
async function framing(open) {
  for (const at of [`http://stranger.test:${port}`, `${node}/livez`]) {
    const page = await open({ at, isOtherSite: true });
    await page.evaluate((src) => new Promise((onload) => document.body.append(Object.assign(document.createElement('iframe'), { src, onload }))), `${node}/#key=kept`);
    assert.equal(await page.frames()[1].locator('#console').count(), 0, at);
  }
}

// A person's click opens the page, and leaves the other site no hold on it. A link to a command is refused, and so is a visit that a script begins.
async function links(open) {
  const page = await open({ at: `http://stranger.test:${port}`, isOtherSite: true });
  async function statusAfterClick(href) {
    await page.evaluate((href) => document.body.replaceChildren(Object.assign(document.createElement('a'), { href, target: '_blank', rel: 'opener', text: 'link' })), href);
    const [response, tab] = await Promise.all([page.context().waitForEvent('response'), page.waitForEvent('popup'), page.getByText('link').click()]);
    await tab.waitForLoadState();
    return [response.status(), await tab.evaluate(() => window.opener !== null)];
  }
  assert.deepEqual(await statusAfterClick(`${node}/DEL/kept`), [403, true]);
  assert.deepEqual(await statusAfterClick(`${node}/#key=kept`), [200, false]);

  const other = await open({ at: `http://stranger.test:${port}`, isOtherSite: true });
  const [response] = await Promise.all([other.waitForResponse(`${node}/`), other.goto(`http://other.test:${port}/leave`, { waitUntil: 'commit' })]);
  assert.equal(response.status(), 403);
}

withBrowser(async (open) => {
  const sites = http.createServer(serve).listen(port, '127.0.0.1').unref();
  await send('SET', 'kept', 1);
  for (const part of [otherSite, rebinding, framing, links]) {
    await part(open);
    assert.equal(await send('EXISTS', 'kept'), 1, part.name);
  }

  // The same requests do delete the key when the page itself sends them.
  assert.deepEqual([await sendAsThePageDoes(await open(), node), await send('EXISTS', 'kept')], [[200, 200], 0]);
  sites.close();
});
