'use strict';

// A person watches a slow move between two shards at the target's page. Then the source dies.
//   HTTP_URL=http://127.0.0.1:PORT node page-shards.js PID-OF-THE-SOURCE

const assert = require('node:assert');
const { chromium } = require('playwright-core');

async function main() {
  const browser = await chromium.launch({
    executablePath: '/usr/bin/chromium',
    args: ['--disable-gpu', '--disable-background-networking', '--disable-component-update', '--disable-sync', '--no-first-run'],
  });
  const page = await browser.newPage();
  const problems = [];
  page.on('pageerror', (problem) => problems.push(problem.message));
  page.setDefaultTimeout(60_000);
  await page.goto(process.env.HTTP_URL);
  const source = page.locator('#shards tr', { hasText: '0-16383' });
  await source.filter({ hasText: /ok.*16,384\sslots.*100\skeys,\s[\d.]+\s[KM]?B.*no backup.*leader,\s[\d.]+\s.B\sfree/ }).waitFor();
  await page.locator('#moves', { hasText: /Slots 0-9999 move from shard \w+ to \w+: copying.*\d+\s%/ }).waitFor();
  process.kill(Number(process.argv[2]), 'SIGKILL');
  await source.filter({ hasText: /down.*no leader of shard \w+ answers/ }).waitFor();
  assert.deepEqual(problems, []);
  await browser.close();
}

main();
