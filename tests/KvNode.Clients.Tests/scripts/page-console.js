'use strict';

// A person types commands into the console.
//   HTTP_URL=http://127.0.0.1:PORT node page-console.js

const assert = require('node:assert');
const { asUser, replyTo, send, type, withBrowser } = require('./browser');

const lastEntry = (page) => page.locator('#transcript > div').last();

async function expect(page, ...cases) {
  for (const [line, expected] of cases) {
    const check = typeof expected === 'string' ? assert.equal : assert.match;
    const reply = await replyTo(page, line);
    check(reply, expected, `${line} answers ${reply}`);
  }
}

const quoting = (page) => expect(
  page,
  [String.raw`  set  "a b"   "\xff\x00\n\"\\ é\q" `, 'OK'],
  ["GET 'a b'", String.raw`"\xff\x00\n\"\\ \xc3\xa9q"`],
  [String.raw`ECHO 'it\'s \n é😀'`, String.raw`"it's \\n é😀"`],
  [String.raw`ECHO a\n"b c"`, String.raw`"a\\nb c"`],
  ['ECHO a/b.txt?c+%41', '"a/b.txt?c+%41"'],
  ['ECHO ""', '""'],
  ['ECHO "open', /^\(error\) Invalid argument/],
  ['ECHO "a"b', /^\(error\) Invalid argument/],
  [String.raw`ECHO 'a\'`, /^\(error\) Invalid argument/],
  ['SET/slashed/1', /unknown command/],
  ['0 SET slashed 1', /unknown command/],
  ['help', /COMMAND DOCS/],
  ['EXISTS slashed', '(integer) 0']);

async function replies(page) {
  await expect(
    page,
    ['GET missing', '(nil)'],
    ['KEYS missing', '(empty array)'],
    ['INCRBY large 9223372036854775807', '(integer) 9223372036854775807'],
    ['INCR large', /^\(error\) ERR .*overflow/],
    ['JSON.SET json $ \'{"a":1}\'', 'OK'],
    ['EVAL "return {1, {2, {}}, 3, 4, 5, 6, 7, 8, 9, \'x\'}" 0', /^ 1\) \(integer\) 1\n 2\) 1\) \(integer\) 2\n {4}2\) \(empty array\)\n[^]*\n10\) "x"$/],
    ['info server', /^# Server\r\nredis_version:/],
    ['ECHO <i>x</i>', '"<i>x</i>"'],
    ['GET <i>x</i> <i>y</i>', /wrong number/],
    ['<i>x</i>', /unknown command/]);
  assert.equal(await page.locator('i').count(), 0);

  await send('SET', 'long', 'x'.repeat(20_000));
  assert.ok((await replyTo(page, 'GET long')).length < 17_000);
  await lastEntry(page).getByRole('button', { name: 'More' }).click();
  assert.equal(await lastEntry(page).locator('pre').textContent(), `"${'x'.repeat(20_000)}"`);
}

async function waits(page) {
  const blocking = await send('COMMAND', 'LIST', 'FILTERBY', 'ACLCAT', 'blocking');
  for (const name of blocking.filter((each) => !/^(xread|wait|ts\.read)/.test(each))) {
    await expect(page, [`${name} list 0`, /blocks, and the console does not wait/]);
  }
  await expect(
    page,
    ['BLPOP list 0', /Use LPOP/],
    ['XREAD block 0 STREAMS s $', /blocks with BLOCK/],
    ['TS.READ s $ block 0 1', /blocks with BLOCK/],
    ['TS.READ block 0', '(empty array)'],
    ['XREAD STREAMS block 0', '(nil)'],
    ['XREADGROUP GROUP block block STREAMS s >', /NOGROUP/],
    ['subscribe news', /SUBSCRIBE never ends/],
    ['MONITOR', /MONITOR never ends/],
    ['MULTI', /MULTI is not allowed over HTTP: it needs a connection of its own/]);

  // No replica will ever answer. The next line waits for its turn.
  await type(page, 'WAIT 5 0');
  await type(page, 'PING');
  await page.getByRole('button', { name: 'Stop waiting' }).click();
  await lastEntry(page).getByText('PONG').waitFor();
  await page.getByText('No reply: you stopped waiting. The command may have run.').waitFor();
}

async function databases(page) {
  await expect(page, ['SELECT 99', /ERR DB index is out of range/], ['SELECT 2', 'OK'], ['SET there 1', 'OK'], ['MOVE there 99', /DB index is out of range/]);
  assert.deepEqual([await page.locator('#prompt').textContent(), await page.getByLabel('Database').inputValue(), await send('EXISTS', 'there')], ['[2]>', '2', 0]);
  await page.getByLabel('Database').selectOption('');
  await expect(page, ['GET there', '(nil)']);
}

// Pastes a text through the clipboard, runs it, and returns the replies of its lines.
async function paste(page, text, count) {
  await type(page, 'CLEAR');
  await page.evaluate((copied) => navigator.clipboard.writeText(copied), text);
  await page.keyboard.press('Control+V');
  await page.keyboard.press('Enter');
  await lastEntry(page).locator('pre').waitFor();
  const shown = await page.locator('#transcript pre').allTextContents();
  assert.equal(shown.length, count, `${text} answers ${shown}`);
  return shown;
}

async function pastedLines(page) {
  await send('MSET', 'tmp:1', 'a', 'keep:1', 'b');
  assert.deepEqual(await paste(page, 'DEL tmp:1\nGET keep:1', 2), ['(integer) 1', '"b"']);
  assert.deepEqual(await paste(page, 'ECHO 1\r\n\r\n  ECHO 2\rECHO 3\r\n', 3), ['"1"', '"2"', '"3"']);
  assert.match((await paste(page, 'SET note "first\nDEL keep:1\nlast"', 3))[1], /Not run: another line has a wrong quote/);
  assert.match((await paste(page, 'SELECT 99\nDEL keep:1', 2))[1], /Not run: the SELECT before it has failed/);
  assert.match((await paste(page, 'MULTI\nDEL keep:1\nDISCARD', 3))[1], /Not run: the MULTI before it has failed/);
  assert.deepEqual(await paste(page, 'SELECT 2\nDEL keep:1\nSELECT 0\nGET keep:1', 4), ['OK', '(integer) 0', 'OK', '"b"']);
}

async function waitingLines(page) {
  const databasesOf = async (key) => {
    const counts = await Promise.all([0, 2, 3].map(async (number) => (await (await fetch(new URL(`${number}/EXISTS/${key}`, process.env.HTTP_URL))).json()).EXISTS));
    return [0, 2, 3].filter((_, i) => counts[i] === 1);
  };
  await page.getByLabel('Database').selectOption('');
  for (const line of ['CLEAR', 'WAIT 5 0', 'SET first 1', 'SELECT 3', 'SET selected 1']) {
    await type(page, line);
  }
  await page.getByLabel('Database').selectOption('2');
  await type(page, 'SET chosen 1');
  await page.getByRole('button', { name: 'Stop waiting' }).click();
  await lastEntry(page).locator('pre').waitFor();
  assert.deepEqual([await databasesOf('first'), await databasesOf('selected'), await databasesOf('chosen')], [[0], [3], [2]]);
  assert.deepEqual(await page.locator('.typed').allTextContents(), ['> WAIT 5 0', '> SET first 1', '> SELECT 3', '[3]> SET selected 1', '[2]> SET chosen 1']);
  assert.equal(await page.locator('#prompt').textContent(), '[2]>');
}

async function history(page) {
  await expect(page, ['ECHO 1', '"1"'], ['ECHO 2', '"2"'], ['ECHO 2', '"2"']);
  const input = page.getByLabel('Command', { exact: true });
  await input.fill('draft');
  for (const [key, line] of [['ArrowUp', 'ECHO 2'], ['ArrowUp', 'ECHO 1'], ['ArrowDown', 'ECHO 2'], ['ArrowDown', 'draft'], ['ArrowDown', 'draft']]) {
    await input.press(key);
    assert.equal(await input.inputValue(), line);
  }
}

async function rights(_, open) {
  await send('ACL', 'SETUSER', 'app', 'on', '>secret', '~mine:*', '+get', '+set');
  const page = await open(asUser('app'));
  await expect(page, ['SET mine:1 x', 'OK'], ['SET other x', /NOPERM/], ['FLUSHALL', /NOPERM/], ['SELECT 2', /NOPERM .*'select'/]);
}

withBrowser(async (open) => {
  const page = await open({ expectsRefusals: true, permissions: ['clipboard-read', 'clipboard-write'] });
  for (const part of [quoting, replies, waits, databases, pastedLines, waitingLines, history, rights]) {
    await part(page, open);
  }
  await page.setViewportSize({ width: 320, height: 720 });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), 'too wide');
});
