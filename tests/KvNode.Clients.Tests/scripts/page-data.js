'use strict';

// A person reads JSON, long values, series, other databases, indexes and feeds.
//   HTTP_URL=http://127.0.0.1:PORT node page-data.js

const assert = require('node:assert');
const { openView, send, showValue, withBrowser } = require('./browser');

const MARKUP = '<i>x</i>';
const MIB = 1024 * 1024;

const repeat = (times, call) => send('EVAL', `for i = 1, ${times} do redis.call(${call}) end`, 0);
const formatted = (key) => send('JSON.GET', key, 'INDENT', '  ', 'NEWLINE', '\n', 'SPACE', ' ');
const textOf = (page) => page.locator('#value pre').textContent();
const more = (page) => page.locator('#value').getByRole('button', { name: 'More' });

async function readToEnd(page) {
  let clicks = 0;
  const hasMore = async () => {
    await page.locator('#value > [aria-busy]').waitFor({ state: 'detached' });
    return await more(page).count() > 0;
  };
  for (; await hasMore(); clicks++) {
    const before = await page.locator('#value :is(pre, table)').textContent();
    await more(page).click();
    await page.waitForFunction((text) => document.querySelector('#value :is(pre, table)').textContent !== text, before);
  }
  return clicks;
}

async function json(page) {
  await send('JSON.SET', 'json:small', '$', String.raw`{"id":9223372036854775807,"2":1.0,"1":[{},[],[[null]],1e300],"${MARKUP}":"\"{[,:\\","e":"\u0000😀"}`);
  await showValue(page, 'json:small', MARKUP);
  assert.match(await textOf(page), /"id": 9223372036854775807,\n {2}"2": 1\.0,\n {2}"1"/);
  assert.equal(await textOf(page), await formatted('json:small'));

  await send('JSON.SET', 'json:pages', '$', JSON.stringify(['😀\\",'.repeat(3000), ...Array.from({ length: 800 }, (_, n) => ({ n }))]));
  await showValue(page, 'json:pages', '😀');
  assert.equal(await readToEnd(page), 2);
  assert.equal(await textOf(page), await formatted('json:pages'));

  const ofSize = (size) => `["${'x'.repeat(size - 11)}","last"]`;
  await send('JSON.SET', 'json:fits', '$', ofSize(MIB));
  await showValue(page, 'json:fits', 'xxxx');
  await send('JSON.SET', 'json:large', '$', ofSize(MIB + 1));
  await showValue(page, 'json:large', 'Load all 1.0 MB');
  await page.getByRole('button', { name: 'Load all' }).click();
  assert.ok((await textOf(page)).length < 20_000);

  const select = async (path, text) => {
    await page.getByLabel('JSON path').fill(path);
    await page.keyboard.press('Enter');
    await page.locator('#value').getByText(text).waitFor();
  };
  await select('$[', 'Cannot show this value: ERR');
  await select('$[1]', '"last"');
  await send('DEL', 'json:large');
  await select('', 'The key has gone');
}

async function longValues(page) {
  const text = `x${'😀'.repeat(9000)}`;
  await send('SET', 'text', text);
  await showValue(page, 'text', '😀');
  assert.deepEqual([await readToEnd(page), await textOf(page)], [2, text]);
  await send('SADD', 'wide', text);
  await showValue(page, 'wide', '😀');
  assert.deepEqual([await readToEnd(page), await page.locator('#value td').textContent()], [2, text]);
  await send('SETBIT', 'bits', 15, 1);
  await showValue(page, 'bits', '\\x00\\x01');

  for (const [command, words, size] of [['RPUSH', '', 100], ['ZADD', 'i,', 101], ['XADD', "'*', 'f',", 100], ['HSET', 'i,', 101], ['SADD', '', 101]]) {
    await repeat(size, `'${command}', '${command}', ${words} string.rep('item', 20) .. i`);
    await showValue(page, command, 'item');
    assert.ok(await readToEnd(page) > 0, command);
    const items = await page.locator('#value td:last-child').allTextContents();
    assert.deepEqual([items.length, new Set(items).size], [size, size], command);
  }
}

// The reply for one key arrives after the person has chosen another one.
async function lateReply(page) {
  const held = new Promise((hold) => page.route(/pipeline/, (route) => route.request().postData().includes(btoa('LRANGE')) ? hold(route) : route.continue()));
  await showValue(page, 'RPUSH', 'list');
  const route = await held;
  await showValue(page, 'bits', '\\x01');
  await route.continue();
  await (await route.request().response()).finished();
  await page.waitForResponse(/pipeline/);
  assert.doesNotMatch(await page.locator('#value').textContent(), /item|More/);
  await page.unrouteAll({ behavior: 'wait' });
}

async function otherDatabase(page) {
  await send('HSET', 'a/b.txt?+\0', 'line', 'one\r\ntwo', 'empty', '');
  await send('MOVE', 'a/b.txt?+\0', 3);
  await send('COPY', 'json:small', '', 'DB', 3);
  await page.getByLabel('Database').selectOption('3');
  await showValue(page, 'a/b.txt', 'one two');
  await showValue(page, '', '9223372036854775807');
  assert.equal(await page.locator('#keys li').count(), 2);
}

async function feeds(page) {
  await openView(page, 'cluster');
  await send('FEED', 'CREATE', `é, =%41${MARKUP}`, MARKUP, 'VALUES', 'MAXLEN', 500);
  await send('SET', MARKUP, 1);
  const feed = page.locator('#feeds tr', { hasText: `é, =%41${MARKUP}` });
  await feed.filter({ hasText: /live2\sentries.*keeps 500 entries.*<i>x<\/i>\* with values\d+-0/ }).waitFor();
}

async function indexes(page) {
  await repeat(10_000, "'HSET', 'item:' .. i, 'n', i");
  await send('HSET', `item:${MARKUP}`, 'n', 'no number');
  await send('FT.CREATE', MARKUP, 'PREFIX', 1, 'item:', 'SCHEMA', 'n', 'NUMERIC', 'SORTABLE', MARKUP, 'TAG');
  for (let i = 10; i < 30; i++) {
    await send('FT.CREATE', `json${i}`, 'ON', 'JSON', 'PREFIX', 1, 'json:s', 'SCHEMA', '$.id', 'AS', 'id', 'NUMERIC');
  }

  // SWAPDB begins the backfill anew, just before each of the page's questions.
  await page.route(/pipeline/, async (route) => {
    if (route.request().postData().includes(btoa('FT.INFO'))) {
      await send('SWAPDB', 0, 9);
      await send('SWAPDB', 0, 9);
    }
    await route.continue();
  });
  await page.reload();
  const index = page.locator('#indexes tr', { hasText: MARKUP });
  await index.filter({ hasText: /building[\d,]+ documents? of at most 10,0\d\d/ }).waitFor();
  await page.unrouteAll({ behavior: 'wait' });
  await index.filter({ hasText: /ready10,000 documents1 key left out. Last: item:<i>.*hashes at item:\*n\snumeric, <i>x<\/i>\stag/ }).waitFor();
  assert.equal(await page.locator('#indexes tr').count(), 20);
  await page.getByRole('button', { name: 'More indexes' }).click();
  await page.locator('#indexes tr', { hasText: /json29ready1 documentJSON at json:s\*/ }).waitFor();
}

async function seriesAndFilters(page) {
  await repeat(3000, "'TS.ADD', 'heat', i * 1000, 20 + i % 1500");
  await showValue(page, 'heat', 'Averages of');
  assert.deepEqual(await page.locator('#value svg text').allTextContents(), ['25.5', '765.5', '1,505.5', '1000', '2990103']);
  assert.match(await page.locator('#value').textContent(), /3,000\ssamples/);

  // Two teeth of a saw: the line rises but for one fall.
  const heights = (await page.locator('#value polyline').getAttribute('points')).split(' ').map((point) => Number(point.split(',')[1]));
  assert.equal(heights.length, 300);
  assert.ok(heights[140] < heights[0] && heights[160] > heights[140] && heights[290] < heights[160]);

  // A link opens at the plot, and the page is no higher than the window.
  await page.reload();
  await page.locator('#value polyline').waitFor();
  await page.locator('#value td').first().waitFor();
  assert.ok(await page.evaluate(() => document.documentElement.scrollHeight <= innerHeight && document.querySelector('#value svg').getBoundingClientRect().bottom < innerHeight));
  await send('BF.MADD', 'seen', 'a', 'b');
  await showValue(page, 'seen', 'Capacity');
  assert.match(await page.locator('#value').textContent(), /2\sitems/);
}

withBrowser(async (open) => {
  const page = await open();
  for (const part of [json, longValues, seriesAndFilters, lateReply, otherDatabase, feeds, indexes]) {
    await part(page);
    assert.equal(await page.locator('i').count(), 0, `markup after ${part.name}`);
  }
  for (const width of [320, 760, 1280]) {
    await page.setViewportSize({ width, height: 720 });
    for (const view of ['cluster', 'keys']) {
      await openView(page, view);
      assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${view} is too wide for ${width}`);
    }
  }
});
