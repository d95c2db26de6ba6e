'use strict';

// A person downloads long values, pages through large numbers, and pages on after an error.
//   HTTP_URL=http://127.0.0.1:PORT node page-paging.js

const assert = require('node:assert');
const { downloaded, hasCommand, numbers, replyTo, search, send, showValue, withBrowser } = require('./browser');

async function downloads(page) {
  const size = 30 * 1024 * 1024;
  await send('EVAL', `redis.call('SET', 'video', '\\255first') redis.call('SETRANGE', 'video', ${size - 4}, 'last')`, 0);
  const expected = Buffer.alloc(size);
  expected.write('\xfffirst', 'latin1');
  expected.write('last', size - 4);
  const button = page.locator('#value').getByRole('button', { name: 'Download' });
  await showValue(page, 'video', 'first');
  assert.ok(expected.equals(await downloaded(page, button)));

  // Without memory for one GET the string comes in parts, which must be of one version.
  let isChanging = false;
  await page.route(/pipeline/, async (route) => {
    if (isChanging && hasCommand(route.request(), 'GETRANGE')) {
      await send('SETRANGE', 'video', 1, 'other');
    }
    await (hasCommand(route.request(), 'GET') ? route.fulfill({ status: 503 }) : route.continue());
  });
  assert.ok(expected.equals(await downloaded(page, button)));
  isChanging = true;
  await button.click();
  await page.getByText('Nothing was saved: the value has changed').waitFor();
  await page.unrouteAll({ behavior: 'wait' });

  const json = JSON.stringify({ text: 'é'.repeat(20_000) });
  await send('JSON.SET', 'document', '$', json);
  await showValue(page, 'document', 'éé');
  assert.equal((await downloaded(page, button)).toString(), json);
  await replyTo(page, 'JSON.GET document');
  assert.equal((await downloaded(page, page.locator('#transcript').getByRole('button', { name: 'Download' }))).toString(), json);
}

async function largeNumbers(page) {
  const times = numbers(120).map((i) => `${2n ** 62n + BigInt(i)}`);
  await send('TS.CREATE', 'nanos');
  await send('TS.MADD', ...times.flatMap((time, i) => ['nanos', time, i]));
  await send('PEXPIREAT', 'nanos', `${2n ** 62n}`);
  await showValue(page, 'nanos', 'Averages of 1 ms');
  for (const shown of [100, 120]) {
    await page.locator('#value .further button').click();
    await page.locator('#value tr').nth(shown - 1).waitFor();
  }
  assert.deepEqual(await page.locator('#value td:first-child').allTextContents(), times.toReversed());
  assert.deepEqual((await page.locator('#value svg text').allTextContents()).slice(-2), [times[0], times.at(-1)]);
  assert.equal(new Set((await page.locator('#value polyline').getAttribute('points')).split(' ').map((point) => point.split(',')[0])).size, 120);
  assert.match(await page.locator('#value').textContent(), /expires\sin\s[\d,]+\sdays/);
  assert.equal(await replyTo(page, 'INCRBY counter 9007199254740993'), '(integer) 9007199254740993');
}

// One request fails, and the same button goes on from where the page was.
async function errorsWhilePaging(page) {
  async function failOnce(command, area) {
    await page.locator(`${area} .further button`).waitFor();
    await page.route(/pipeline/, (route) => hasCommand(route.request(), command) ? route.fulfill({ status: 503, json: { error: 'not now' } }) : route.continue());
    await page.locator(`${area} .further button`).press('Enter');
    await page.locator(area).getByText(/Cannot show .*: not now/).waitFor();
    await page.unrouteAll({ behavior: 'wait' });

    // The button has kept the focus.
    await page.keyboard.press('Enter');
    await page.getByText('not now').waitFor({ state: 'detached' });
  }

  const keys = numbers(30).map((i) => `page:${100 + Number(i)}`);
  await send('MSET', ...keys.flatMap((key) => [key, 1]));
  for (const [text, command] of [['page:', 'KEYS'], ['page:*', 'SCAN'], ['page:1', 'TYPE']]) {
    await search(page, text);
    await failOnce(command, '#keys');
    await page.getByText('30 keys.').waitFor();
    assert.deepEqual(await page.locator('#keys li .mono').allTextContents(), keys, command);
  }

  await send('RPUSH', 'queue', ...numbers(100));
  await showValue(page, 'queue', '49');
  await failOnce('LRANGE', '#value');
  await page.locator('#value tr').nth(99).waitFor();
  assert.deepEqual(await page.locator('#value td:last-child').allTextContents(), numbers(100));

  await send('SET', 'text', `${'a'.repeat(20_000)}end`);
  await showValue(page, 'text', 'aaa');
  await failOnce('GETRANGE', '#value');
  await page.locator('#value pre', { hasText: /^a{20000}end$/ }).waitFor();
}

withBrowser(async (open) => {
  const page = await open({ expectsFailures: true });
  for (const part of [downloads, largeNumbers, errorsWhilePaging]) {
    await part(page);
  }
});
