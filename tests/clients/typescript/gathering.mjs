// How long acks wait for each other. No timer fires between microtasks, so these tests do not depend on time.
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { Gathering } from '../../dist/worker/report/gathering.js';
import { summarize } from '../../dist/worker/keeper/summary.js';

const LONG_MS = 3_600_000;

/** @param {Promise<void>} wait */
async function isOver(wait) {
  let over = false;
  void wait.then(() => (over = true));
  for (let turn = 0; turn < 10; turn++) await Promise.resolve();
  return over;
}

/** Receives `jobs` more jobs, and ends one. */
function endOneOf(jobs, gathering = new Gathering(), urgent = false, longWaitMs = 0) {
  gathering.received(jobs);
  gathering.ended(urgent, longWaitMs);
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

  it('waits long for the jobs that have outlasted a short wait', async () => {
    const gathering = new Gathering();
    await endOneOf(2, gathering);
    const wait = endOneOf(1, gathering, false, LONG_MS);
    assert.ok(!(await isOver(wait)));
    gathering.ended(false, LONG_MS);
    assert.ok(await isOver(wait));
  });

  it('ends a long wait for a flush or a shorter wait', async () => {
    const gathering = new Gathering();
    for (const end of [() => gathering.flush(), () => gathering.ended(true), () => gathering.ended(false)]) {
      const wait = endOneOf(3, gathering, false, LONG_MS);
      assert.ok(!(await isOver(wait)) && gathering.isWaitingLong);
      end();
      assert.ok(!gathering.isWaitingLong);
      await wait;
    }
  });

  it('begins a long wait when its job ends', async () => {
    const gathering = new Gathering();
    gathering.received(2);
    gathering.ended(false, 10);
    await setTimeout(10); // timers of one length fire in order
    assert.ok(await isOver(gathering.wait()));
  });

  it('allows a long wait only if nothing depends on the ack', () => {
    const mayWait = ({ message = {}, body = {}, request = {} }) => {
      const messages = [{ deliveryAttempt: 1, ...message }];
      return summarize({ gather: true, messages, ...body }, request).gathers?.[0] === 1;
    };
    const prompt = [
      ...[{ jobId: 'a' }, { deliveryAttempt: 2 }, { lastDelivery: true }].map((message) => ({ message })),
      ...[{ gather: undefined }, { limited: true }].map((body) => ({ body })),
      ...[{ ordered: true }, { needsPromptAcks: true }].map((request) => ({ request })),
    ];
    assert.deepEqual([{}, ...prompt].filter(mayWait), [{}]);
  });
}
