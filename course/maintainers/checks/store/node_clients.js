// Uses the store with node-redis and ioredis, both with default settings.
//
//   node node_clients.js PORT
const assert = require('node:assert/strict');
const { createClient } = require('redis');
const Ioredis = require('ioredis');

const host = '127.0.0.1';
const port = Number(process.argv[2]);

async function exercise(client, key) {
  assert.equal(await client.get(key), null);
  assert.equal(await client.set(key, 'a'), 'OK');
  assert.equal(await client.append(key, 'b'), 2);
  await assert.rejects(client.multi().set(key, 'changed').exec());
  await assert.rejects(client.incr(key), /cannot be atomic/);
  assert.equal(await client.get(key), 'ab');
  assert.equal(await client.del(key), 1);
  assert.equal(await client.exists(key), 0);
  await client.quit();
}

async function main() {
  await exercise(await createClient({ socket: { host, port } }).connect(), 'node-redis');
  await exercise(new Ioredis({ host, port }), 'ioredis');
  console.log('passed');
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
