// How long acks wait for each other. No timer fires between microtasks, so these tests do not depend on time.
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { Gathering } from '../../dist/worker/keeper/gathering.js';

/** @param {Promise<void>} wait */
async function isOver(wait) {
  let over = false;
  void wait.then(() => (over = true));
  for (let turn = 0; turn < 10; turn++) await Promise.resolve();
  return over;
}

/** Receives `jobs` more jobs, and ends one. */
function endOneOf(jobs, gathering = new Gathering(), urgent = false) {
  gathering.received(jobs);
  gathering.ended(urgent);
  return gathering.wait();
}

export default function () {
  it('delays neither a lone job nor a failure', async () => {
    assert.ok(await isOver(endOneOf(1)));
    assert.ok(await isOver(endOneOf(3, new Gathering(), true)));
  });

  it('waits until the last neighbour has ended', async () => {
    const gathering = new Gathering();
    const wait = endOneOf(3, gathering);
    for (const expected of [false, true]) {
      gathering.ended(false);
      assert.equal(await isOver(wait), expected);
    }
  });

  it('waits for a long job only once', async () => {
    const gathering = new Gathering();
    await endOneOf(2, gathering);
    assert.ok(await isOver(endOneOf(1, gathering)));
    gathering.ended(false);
    assert.ok(!(await isOver(endOneOf(2, gathering))));
  });
}
