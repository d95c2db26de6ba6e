'use strict';

// A person finds keys by patterns, opens them by links, and deletes them.
//   HTTP_URL=http://127.0.0.1:PORT node page-keys.js

const assert = require('node:assert');
const { asUser, confirm, hasCommand, openView, replyTo, search, send, showValue, withBrowser } = require('./browser');

const MARKUP = '<i>x</i>';

const names = (page) => page.locator('#keys li .mono').allTextContents();
const value = (page, text) => page.locator('#value').getByText(text).first().waitFor();

async function find(page, text) {
  await search(page, text);
  await page.getByText('Searching').waitFor({ state: 'hidden' });
  return names(page);
}

async function patterns(page) {
  await send('EVAL', "for i = 1000, 3999 do redis.call('MSET', 'user:' .. i, i, 'a:' .. i, i) end", 0);
  await send('MSET', 'user:last', 1, 'cart[1]:x', 1, 'App\\Model', 1);
  await openView(page, 'keys');
  await page.getByRole('button', { name: 'More keys' }).waitFor();
  const scans = [];
  page.on('request', (request) => request.url().includes('/pipeline') && hasCommand(request, 'SCAN') && scans.push(request));

  // The keys before the literal prefix cost nothing.
  const users = (size) => Array.from({ length: size }, (_, i) => `user:${1000 + i}`);
  assert.deepEqual([await find(page, 'user:*'), scans.length], [users(20), 1]);
  await page.getByRole('button', { name: 'More keys' }).click();
  await page.getByRole('link', { name: 'user:1039' }).waitFor();
  assert.deepEqual(await names(page), users(40));

  assert.deepEqual(await find(page, 'user:[12]00?'), [...users(10), ...users(1010).slice(1000)]);
  assert.equal(await page.getByRole('button', { name: 'More keys' }).count(), 0);
  assert.deepEqual(await find(page, 'cart\\[1]'), ['cart[1]:x']);
  assert.deepEqual(await find(page, 'App\\Mo'), ['App\\Model']);
  assert.deepEqual(await find(page, '*nothing'), []);
  await page.getByText('No key matches this pattern.').waitFor();

  // The only match is the last key, and the page says nothing else while the scan is under way.
  let calls = 0;
  const held = new Promise((hold) => page.route(/pipeline/, (route) => hasCommand(route.request(), 'SCAN') && ++calls === 3 ? hold(route) : route.continue()));
  await search(page, '*:last');
  const route = await held;
  assert.equal(await page.locator('#keys').innerText(), 'Searching …');
  await route.continue();
  await page.getByRole('link', { name: 'user:last' }).waitFor();
  await page.unrouteAll({ behavior: 'wait' });
}

async function links(page, open) {
  await send('EVAL', "redis.call('SELECT', 3) redis.call('SET', 'b\\255\\0 #&%41+/\"', 'binary') redis.call('SET', '', 'nameless')", 0);
  await showValue(page, 'user:2345', '2345');
  assert.equal(new URL(page.url()).hash, '#keys?find=user:2345&key=user:2345');
  await page.getByLabel('Database', { exact: true }).selectOption('3');
  await showValue(page, '', 'nameless');
  await showValue(page, 'b', 'binary');
  const link = await page.locator('#keys a').evaluate((anchor) => anchor.href);
  assert.equal(page.url(), link);
  await page.goBack();
  await value(page, 'nameless');

  const other = await open({ at: link });
  await value(other, 'binary');
  assert.equal(await other.getByLabel('Database', { exact: true }).inputValue(), '3');
  await other.getByText('One member').waitFor();
  await other.waitForFunction(() => document.querySelector('#value pre').getBoundingClientRect().bottom < innerHeight);

  // A database that is no number would be a command in the request's path.
  await other.goto(`${process.env.HTTP_URL}/#db=DEL&key=user:1000`);
  await other.locator('#cluster-view').waitFor();
  await other.goto(`${process.env.HTTP_URL}/#key=${MARKUP}`);
  await value(other, 'There is no such key.');
  assert.deepEqual([await other.locator('h3').textContent(), await other.locator('i').count(), await send('EXISTS', 'user:1000')], [MARKUP, 0, 1]);
  await other.close();
}

// Each view has an address. A visit to another view keeps the search, its pages and the key.
async function views(_, open) {
  const hash = (at) => new URL(at.url()).hash;
  const bookmarked = await open({ at: `${process.env.HTTP_URL}/#keys?find=user:1*%2b&key=user:1001` });
  await value(bookmarked, /4\sbytes/);
  assert.deepEqual([await bookmarked.getByLabel('Prefix or pattern').inputValue(), await bookmarked.title()], ['user:1*+', 'user:1001 · Keys · KvNode']);
  await search(bookmarked, 'user:1*');
  await bookmarked.getByRole('button', { name: 'More keys' }).click();
  await bookmarked.getByRole('link', { name: 'user:1039' }).waitFor();
  for (const view of ['cluster', 'console']) {
    await openView(bookmarked, view);
    assert.deepEqual([hash(bookmarked), await bookmarked.locator('main:visible').count()], [`#${view}`, 1]);
  }
  await openView(bookmarked, 'keys');
  await bookmarked.getByRole('button', { name: 'More keys' }).waitFor();
  assert.deepEqual([hash(bookmarked), (await names(bookmarked)).length], ['#keys?find=user:1*&key=user:1001', 40]);
  await bookmarked.goBack();
  await bookmarked.reload();
  await bookmarked.locator('#command:focus').waitFor();
  await bookmarked.close();
}

async function deletion(page, open) {
  const button = (at) => at.locator('#value').getByRole('button', { name: 'Delete' });
  await showValue(page, 'b', 'binary');
  await button(page).click();
  await page.getByText(/Delete the key "b\\xff\\x00 .* in database 3\?/).waitFor();
  await confirm(page);
  await value(page, 'The key is deleted.');
  assert.deepEqual([await names(page), await send('EVAL', "redis.call('SELECT', 3) return redis.call('KEYS', '*')", 0)], [[], ['']]);

  // The question's first button is Cancel, so a second Enter deletes nothing.
  await send('SET', MARKUP, 'marked');
  await page.getByLabel('Database', { exact: true }).selectOption('');
  await showValue(page, '<', 'marked');
  await button(page).press('Enter');
  await page.getByText(`Delete the key ${MARKUP}?`).waitFor();
  await page.keyboard.press('Enter');
  await showValue(page, '<', 'marked');

  // This user loses the permission while the question is open.
  await send('ACL', 'SETUSER', 'reader', 'on', '>secret', '~*', '+@read', '+del');
  const reader = await open({ at: page.url(), ...asUser('reader') });
  await button(reader).click();
  await send('ACL', 'SETUSER', 'reader', '-del');
  await confirm(reader);
  await value(reader, /You may not delete this key.*'del'/);
  assert.equal(await send('EXISTS', MARKUP), 1);

  await button(page).click();
  await confirm(page);
  await value(page, 'The key is deleted.');
  assert.deepEqual([await send('EXISTS', MARKUP), await page.locator('i').count()], [0, 0]);
}

// The texts are those that the browser draws, after it has dropped or joined spaces.
async function similarNames(page) {
  const long = 'x'.repeat(2000);
  const similar = ['a b', 'a  b', 'a b ', 'a\tb', 'a\nb', 'a\u00a0b', 'a b\u200b', 'a\\tb', 'a\u00e9', 'ae\u0301', `a${long}1`, `a${long}2`];
  await send('FLUSHALL');
  await send('MSET', ...similar.flatMap((name) => [name, 1]));
  await find(page, 'a');
  const shown = await page.locator('#keys li .mono').allInnerTexts();
  assert.equal(new Set(shown.map((text) => text.trim().normalize().replace(/\s/g, ' '))).size, similar.length, `${shown}`);
  assert.deepEqual(['a b', '"a  b"', '"a b "', '"a b\\xe2\\x80\\x8b"'].filter((name) => !shown.includes(name)), []);

  await send('SADD', 'members', 'a b', 'a  b', 'a b ');
  await showValue(page, 'members', '"a b "');
  await page.locator('#value td').nth(2).waitFor();
  assert.deepEqual((await page.locator('#value td').allInnerTexts()).sort(), ['"a  b"', '"a b "', 'a b']);
}

async function patternDeletion(page, open) {
  const fill = (size) => send('EVAL', `for i = 1, ${size} do redis.call('SET', 'tmp:' .. i, i) end`, 0);
  await fill(30);
  await search(page, 'tmp:');
  await page.getByRole('button', { name: 'More keys' }).click();
  await page.getByText('30 keys.').waitFor();
  assert.equal(await replyTo(page, 'PDEL tmp:*'), '(integer) 30');
  await openView(page, 'keys');
  await page.getByText('No key has this prefix.').waitFor();

  // The button means the search that the list shows, and not a text that is only typed.
  const button = (at) => at.getByRole('button', { name: 'Delete all' });
  await fill(12_000);
  await search(page, 'tmp:');
  await page.getByLabel('Prefix or pattern').fill('a');
  await button(page).click();
  await page.getByText('Delete 12,000 keys that match tmp:*? This cannot be undone.').waitFor();
  await page.keyboard.press('Enter');
  await search(page, 'tmp:1???');
  await button(page).click();
  await page.getByText('Delete 1,000 keys that match').waitFor();
  await confirm(page);
  await page.getByText('1,000 keys are deleted.').waitFor();
  await page.getByText('No key matches this pattern.').waitFor();
  assert.deepEqual([(await send('KEYS', 'tmp:*')).length, await send('EXISTS', 'a b')], [11_000, 1]);

  await send('ACL', 'SETUSER', 'owner', 'on', '>secret', '%R~*', '~tmp:2*', '+@all');
  const owner = await open({ at: `${process.env.HTTP_URL}/#keys?find=tmp:2`, ...asUser('owner') });
  await button(owner).waitFor();
  const asked = owner.waitForResponse((response) => hasCommand(response.request(), 'PDEL'));
  await search(owner, 'tmp:');
  assert.deepEqual([(await (await asked).json()).allowed, await button(owner).count()], [[false], 0]);
}

withBrowser(async (open) => {
  const page = await open();
  for (const part of [patterns, links, views, deletion, similarNames, patternDeletion]) {
    await part(page, open);
  }
});
