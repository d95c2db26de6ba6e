'use strict';

// Chromium for the tests of the page.

const assert = require('node:assert');
const { chromium } = require('playwright-core');

// The visit gets a function that opens the page with Playwright's options. An uncaught error or a breach of the content security policy fails it.
exports.withBrowser = async (visit) => {
  const browser = await chromium.launch({
    executablePath: '/usr/bin/chromium',
    args: ['--disable-gpu', '--disable-background-networking', '--disable-component-update', '--disable-sync', '--no-first-run'],
  });
  const problems = [];
  await visit(async ({ expectsRefusals, ...options } = {}) => {
    const page = await browser.newPage(options);
    const isExpected = (message) => expectsRefusals && /status of 40[03]/.test(message.text());
    page.on('pageerror', (problem) => problems.push(problem.message));
    page.on('console', (message) => message.type() === 'error' && !isExpected(message) && problems.push(message.text()));
    page.setDefaultTimeout(60_000);
    await page.goto(process.env.HTTP_URL);
    return page;
  });
  assert.deepEqual(problems, []);
  await browser.close();
};

// Opens the first key with the prefix, and waits for a text in its value.
exports.showValue = async (page, prefix, text) => {
  await page.getByLabel('Keys that begin with').fill(prefix);
  await page.getByRole('button', { name: 'Show' }).click();
  await page.locator('#keys li button').first().click();
  await page.locator('#value').getByText(text).first().waitFor();
};

// Runs a command as the default user, outside the browser.
exports.send = async (...words) => {
  const reply = await (await fetch(process.env.HTTP_URL, { method: 'POST', body: JSON.stringify(words) })).json();
  assert.equal(reply.error, undefined);
  return reply.result;
};
