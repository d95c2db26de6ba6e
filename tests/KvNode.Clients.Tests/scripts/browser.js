'use strict';

// Chromium for the tests of the page.

const assert = require('node:assert');
const { buffer } = require('node:stream/consumers');
const { chromium } = require('playwright-core');

// The visit gets a function that opens the page with Playwright's options. An uncaught error or a breach of the content security policy fails it.
exports.withBrowser = async (visit) => {
  const browser = await chromium.launch({
    executablePath: '/usr/bin/chromium',
    args: ['--disable-gpu', '--disable-background-networking', '--disable-component-update', '--disable-sync', '--no-first-run',
      '--host-resolver-rules=MAP *.test 127.0.0.1', '--no-proxy-server'],
  });
  const problems = [];
  await visit(async ({ at = process.env.HTTP_URL, expectsRefusals, expectsFailures, isOtherSite, ...options } = {}) => {
    const page = await browser.newPage(options);
    const isExpected = (message) => isOtherSite || (expectsRefusals && /status of 40[03]/.test(message.text()))
      || (expectsFailures && message.text().startsWith('Failed to load resource'));
    page.on('pageerror', (problem) => problems.push(problem.message));
    page.on('console', (message) => message.type() === 'error' && !isExpected(message) && problems.push(message.text()));
    page.setDefaultTimeout(60_000);
    await page.goto(at);
    return page;
  });
  assert.deepEqual(problems, []);
  await browser.close();
};

exports.asUser = (name) => ({ extraHTTPHeaders: { Authorization: `Basic ${btoa(`${name}:secret`)}` } });

exports.openView = async (page, view) => {
  if (!await page.locator(`#${view}-view`).isVisible()) {
    await page.locator(`#${view}-tab`).click();
    await page.locator(`#${view}-view`).waitFor();
  }
};

exports.type = async (page, line) => {
  await exports.openView(page, 'console');
  await page.getByLabel('Command', { exact: true }).fill(line);
  await page.getByLabel('Command', { exact: true }).press('Enter');
};

// Types a line into the console, and returns the text of the reply.
exports.replyTo = async (page, line) => {
  await exports.type(page, line);
  return page.locator('#transcript > div').last().locator('pre').textContent();
};

exports.search = async (page, pattern) => {
  await exports.openView(page, 'keys');
  await page.getByLabel('Prefix or pattern').fill(pattern);
  await page.getByRole('button', { name: 'Show' }).click();
};

exports.hasCommand = (request, name) => request.postData()?.includes(`"${btoa(name)}"`);

// The page begins each look with its permissions, so the second of these requests follows a whole refresh.
exports.refreshes = async (page) => {
  await page.waitForRequest(/permissions/);
  await page.waitForRequest(/permissions/);
};

exports.downloaded = async (page, button) => {
  const [file] = await Promise.all([page.waitForEvent('download'), button.click()]);
  return buffer(await file.createReadStream());
};

exports.numbers = (size) => Array.from({ length: size }, (_, i) => `${i}`);

exports.confirm = (page) => page.locator('#question-yes').click();

// Opens the first key that the search finds, and waits for a text in its value.
exports.showValue = async (page, pattern, text) => {
  await exports.search(page, pattern);
  await page.locator('#keys a').first().click();
  await page.locator('#value').getByText(text).first().waitFor();
};

// Runs a command as the default user, outside the browser.
exports.send = async (...words) => {
  const reply = await (await fetch(process.env.HTTP_URL, { method: 'POST', body: JSON.stringify(words) })).json();
  assert.equal(reply.error, undefined);
  return reply.result;
};
