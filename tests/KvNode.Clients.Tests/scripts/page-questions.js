'use strict';

// Each question of the page stays as it was asked, and has its own answer.

const assert = require('node:assert');
const { withBrowser, confirm, hasCommand, openView, search, send } = require('./browser.js');

const question = (page, text) => page.locator('#question[open] #question-text').getByText(text).waitFor();
const cancel = (page) => page.locator('#question').getByRole('button', { name: 'Cancel' }).click();
const left = async () => (await send('KEYS', 'tmp:*')).length;

// Clicks "Delete all", and lets its count end only after `meanwhile` has opened another question.
async function askDuringCount(page, meanwhile, text) {
  await send('EVAL', "for i = 1, 30 do redis.call('SET', 'tmp:' .. i, 'scratch') end", 0);
  await search(page, 'tmp:');
  await page.getByRole('button', { name: 'More keys' }).waitFor();
  await page.locator('#keys a').first().click();
  await page.locator('#value').getByText('scratch').waitFor();

  const isCount = (request) => hasCommand(request, 'KEYS') && hasCommand(request, '5000');
  const held = Promise.withResolvers();
  await page.route(/pipeline/, (route) => isCount(route.request()) ? held.resolve(route) : route.continue());
  await page.getByRole('button', { name: 'Delete all' }).click();
  const count = await held.promise;
  await meanwhile();
  await question(page, text);
  await count.continue();
  await page.unroute(/pipeline/);
  await page.locator('#deletion').getByText('Counting').waitFor({ state: 'detached' });
  assert.match(await page.locator('#question-text').textContent(), text);
}

const deleteOne = (page) => askDuringCount(page, () => page.locator('#value').getByRole('button', { name: 'Delete' }).click(), /^Delete the key tmp:/);

withBrowser(async (open) => {
  const page = await open();

  // A double click answers only the question that the person has read.
  await deleteOne(page);
  const { x, y } = await page.locator('#question-yes').boundingBox();
  await page.mouse.click(x + 5, y + 5);
  await question(page, 'Delete 30 keys');
  await page.locator('#value').getByText('The key is deleted.').waitFor();
  await page.locator('#question-yes').hover();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await cancel(page);
  assert.equal(await left(), 29);

  await deleteOne(page);
  await page.keyboard.press('Escape');
  await question(page, 'Delete 30 keys');
  assert.equal(await left(), 30);
  await confirm(page);
  await page.getByText('30 keys are deleted.').waitFor();

  // The count also goes on in another view. A yes to the deletion must not add the member.
  await askDuringCount(page, async () => {
    await openView(page, 'cluster');
    await page.locator('#add-address').fill(process.argv[2]);
    await page.locator('#add-address').press('Enter');
  }, /^Add /);
  await cancel(page);
  await question(page, 'Delete 30 keys');
  await confirm(page);
  await page.getByText('30 keys are deleted.').waitFor({ state: 'attached' });
  assert.deepEqual([await left(), await page.locator('#outcome').textContent()], [0, '']);
});
