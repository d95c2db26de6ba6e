'use strict';

const assert = require('assert');
const { Repository, Schema } = require('redis-om');
const { connect, failover } = require('./search');

const fields = {
  name: { type: 'string' },
  email: { type: 'string' },
  age: { type: 'number', sortable: true },
  active: { type: 'boolean' },
  joined: { type: 'date' },
  skills: { type: 'string[]' },
  about: { type: 'text' },
  home: { type: 'point' },
};
const at = (longitude, latitude) => ({ longitude, latitude });
const people = [
  { name: 'Ada', email: 'ada@example.com', age: 36, active: true, joined: new Date('2020-01-01'), skills: ['math', 'punched cards'], about: 'writes long programs', home: at(-0.13, 51.51) },
  { name: 'Alan', age: 41, active: false, joined: new Date('2022-01-01'), skills: ['math', 'chess'], about: 'likes running long distances', home: at(-2.24, 53.48) },
  { name: 'Grace', age: 85, active: true, joined: new Date('2024-01-01'), skills: ['cobol'], about: 'runs programs all day long' },
];

async function fill(client, dataStructure) {
  const repository = new Repository(new Schema(`people-${dataStructure}`, fields, { dataStructure }), client);
  await repository.createIndex();
  await Promise.all(people.map((person) => repository.save(person.name, person)));
  return repository;
}

async function query(repository) {
  const where = (field) => repository.search().where(field);
  const finds = async (search, ...names) => assert.deepStrictEqual((await search.sortAscending('age').return.all()).map(({ name }) => name), names, search.query);
  assert.deepStrictEqual(Object.fromEntries(Object.entries(await where('email').equals('ada@example.com').return.first())), people[0]);
  await finds(where('email').not.equals('ada@example.com'), 'Alan', 'Grace');
  await finds(where('age').greaterThan(36).and('active').true(), 'Grace');
  await finds(where('age').between(30, 40).or('active').false(), 'Ada', 'Alan');
  await finds(where('joined').before(new Date('2022-01-01')), 'Ada');
  await finds(where('skills').containsOneOf('punched cards', 'cobol'), 'Ada', 'Grace');
  await finds(where('about').matches('long programs'), 'Ada', 'Grace');
  await finds(where('about').matchesExactly('long programs'), 'Ada');
  await finds(where('about').matches('run'), 'Alan', 'Grace');
  await finds(where('about').matches('dist*'), 'Alan');
  await finds(where('about').matches('lukes', { fuzzyMatching: true }), 'Alan');
  await finds(where('home').inRadius((circle) => circle.origin(0, 51.5).radius(50).kilometers), 'Ada');
  assert.strictEqual(await where('skills').contains('math').return.count(), 2);
  assert.strictEqual(await repository.search().return.maxId('age'), 'Grace');
  assert.deepStrictEqual(await repository.search().sortDescending('age').return.pageOfIds(1, 2), ['Alan', 'Ada']);

  await repository.save({ ...(await repository.fetch('Ada')), age: 90 });
  await repository.remove('Alan');
  await finds(repository.search(), 'Grace', 'Ada');
  await repository.dropIndex();
  await repository.createIndex();
  await finds(where('active').true(), 'Grace', 'Ada');
}

async function main() {
  const client = await connect();
  const repositories = [await fill(client, 'JSON'), await fill(client, 'HASH')];
  await failover();
  await Promise.all(repositories.map(query));
  await client.quit();
}

main();
