'use strict';

const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** Waits for a condition; the test ends the program when that takes too long. */
exports.until = async (condition) => {
  while (!(await condition())) {
    await sleep(5);
  }
};

/**
 * Takes turns until another node leads, and a little longer.
 *
 * @param get returns the value of a key, or null
 * @param turn uses the cluster; an exception ends the program, so it handles the errors that are right while nobody leads
 */
exports.throughFailover = async (get, turn) => {
  let left = 20;
  for (let i = 1; left > 0; i++) {
    await turn(i);
    const leader = await get('new leader').catch(() => sleep(10));
    left -= leader ? 1 : 0;
    if (i === 5) {
      console.log('ready');
    }
  }
};

/**
 * Counts through a cluster while its leader dies. Then no acknowledged increment is lost, and none was made twice.
 *
 * @param alongside runs in each turn
 */
exports.count = async (name, { increment, get }, alongside = () => {}) => {
  let acknowledged = 0;
  let unknown = 0;
  await exports.throughFailover(get, async (i) => {
    await increment(`count:${name}`).then(() => acknowledged++, () => unknown++);
    await alongside(i);
  });

  let count = NaN;
  await exports.until(async () => (count = Number(await get(`count:${name}`).catch(() => NaN))) >= 0);
  if (count < acknowledged || count > acknowledged + unknown) {
    throw new Error(`${acknowledged} increments were acknowledged, ${unknown} may have been made, and the counter is ${count}`);
  }
};

/**
 * Counts in this way, and publishes. Then each message has come once.
 *
 * @param name of the library
 * @param client increments, gets, publishes, and subscribes with a function that takes each message
 */
exports.survive = async (name, { increment, get, publish, subscribe }) => {
  const heard = [];
  await subscribe(`news:${name}`, (message) => heard.push(Number(message)));
  const published = [];

  // Nobody gets a message while there is no leader.
  const tell = (i) => publish(`news:${name}`, String(i)).then((listeners) => listeners > 0 && published.push(i), () => {});
  await exports.count(name, { increment, get }, tell);
  await exports.until(() => heard.at(-1) >= published.at(-1));
  if (heard.some((message, i) => message <= heard[i - 1]) || published.some((message) => !heard.includes(message))) {
    throw new Error(`published ${published}, and heard ${heard}`);
  }
};
