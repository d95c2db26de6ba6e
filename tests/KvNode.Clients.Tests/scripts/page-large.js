'use strict';

// A person reads collections with large items, at a node with little memory.
//   HTTP_URL=http://127.0.0.1:PORT node page-large.js

const assert = require('node:assert');
const { downloaded, numbers, send, showValue, withBrowser } = require('./browser');

const MIB = 1024 * 1024;

const rows = (page) => page.locator('#value tr');
const more = (page) => page.locator('#value .further button');
const column = (page, number) => page.locator(`#value td:nth-child(${number})`).allTextContents();

// Each item begins with its number.
async function addLarge(call, size) {
  for (let i = 0; i < size; i++) {
    await send('EVAL', `local item = 'item${i} ' .. string.rep('x', ${3 * MIB}) redis.call(${call})`, 0);
  }
}

async function largeItems(page) {
  const calls = {
    list: "'RPUSH', 'large', item", stream: "'XADD', 'large', '*', 'f', item", hash: "'HSET', 'large', string.sub(item, 1, 6), item",
    set: "'SADD', 'large', item", zset: "'ZADD', 'large', 1, item",
  };
  for (const [type, call] of Object.entries(calls)) {
    await addLarge(call, type === 'list' ? 51 : 12);
    let received = 0;
    const add = (response) => received += Number(response.headers()['content-length']);
    page.on('response', add);
    await showValue(page, 'large', type);
    await more(page).waitFor();
    page.off('response', add);
    assert.deepEqual([await rows(page).count(), await page.locator('#value .bad').count()], [3, 0], type);
    assert.ok(received < 20 * MIB, `${received} bytes for a ${type}`);
    await more(page).click();
    await rows(page).nth(5).waitFor();
    assert.equal(new Set((await rows(page).allTextContents()).map((text) => /item\d+/.exec(text)[0])).size, 6, type);

    const item = (await downloaded(page, rows(page).first().getByRole('button', { name: 'Download' }))).toString();
    assert.deepEqual([/^item\d+ x+$/.test(item), item.length - item.indexOf('x')], [true, 3 * MIB], type);
    await send('DEL', 'large');
  }
}

// After many short items the page asks for many at once, and the node has no memory for that reply.
async function largeAfterShortItems(page) {
  await send('RPUSH', 'mixed', ...numbers(40));
  await addLarge("'RPUSH', 'mixed', item", 50);
  await showValue(page, 'mixed', 'item2');
  await more(page).waitFor();
  assert.deepEqual([await column(page, 1), await page.locator('#value .bad').count()], [numbers(43), 0]);
  await send('DEL', 'mixed');

  await send('XADD', 'wide', '18446744073709551615-18446744073709551615', ...numbers(300).flatMap((i) => [`f${i}`, i]));
  await showValue(page, 'wide', 'f199: 199');
  assert.doesNotMatch(await rows(page).textContent(), /f200/);
  await page.getByRole('button', { name: 'More fields' }).click();
  assert.match(await rows(page).textContent(), /f199: 199\nf200: 200\n[^]*f299/);
  assert.equal(await page.locator('#value .bad').count(), 0);
}

withBrowser(async (open) => {
  const page = await open({ expectsFailures: true });
  for (const part of [largeItems, largeAfterShortItems]) {
    await part(page);
  }
});
