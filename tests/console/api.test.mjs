// The routes that the console relies on: search, bulk replay and message statuses.
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { Broker } from '../support/broker.mjs';
import { eventually } from '../support/eventually.mjs';
import { Api, payloads, range } from './support.mjs';

describe('the API behind the console', () => {
  let api;
  before(async () => {
    api = new Api(await Broker.start({ config: 'statistics: {interval: 1h}' }));
  });
  after(() => api.broker.stop());

  const search = (list, params) => api.get(`resources/search/${list}?${new URLSearchParams(params)}`);
  const names = async (list, params) => (await search(list, params)).rows.map(({ name }) => name);

  async function deadLetters(queue, values, options = {}) {
    await api.push(queue, values, { partition: options.partition });
    await api.consume(queue, { status: 'dlq', ...options });
  }

  it('searches queues literally and sorts them by a count', async () => {
    for (const [queue, size] of Object.entries({ 'find.a': 1, 'find%b': 3, findc: 2 }))
      await api.push(queue, range(size));
    await api.post('stats/refresh');
    assert.deepEqual(await names('queues', { q: 'FIND', sort: 'pending' }), ['find%b', 'findc', 'find.a']);
    assert.deepEqual(await names('queues', { q: '%' }), ['find%b']);
    assert.deepEqual(await names('queues', { q: '.' }), ['find.a']);
    assert.deepEqual(await names('queues', { q: "_' or true --" }), []);
  });

  it('sorts the number at the end of a partition name by its value', async () => {
    const sorted = ['1', '2', '10', 'a', 'p9', 'p10'];
    for (const partition of [...sorted].reverse()) await api.push('numbered', [1], { partition });
    for (const sort of ['name', 'pending'])
      assert.deepEqual(await names('partitions', { queue: 'numbered', sort, limit: 4, offset: 1 }), sorted.slice(1, 5));
  });

  it('reports the backlog of partitions and groups', async () => {
    const queue = 'lag';
    for (const [partition, size] of Object.entries({ a: 1, b: 3, c: 2 }))
      await api.push(queue, range(size), { partition });
    await api.consume(queue, { partition: 'b', consumerGroup: 'fast' });
    await api.consume(queue, { partition: 'a', consumerGroup: 'slow' });
    const pending = async (params) =>
      (await search('partitions', { queue, ...params })).rows.map((row) => `${row.name}=${row.pending}`);
    assert.deepEqual(await pending({ consumerGroup: 'fast' }), ['a=1', 'b=0', 'c=2']);
    assert.deepEqual(await pending({ consumerGroup: 'slow', sort: 'pending', offset: 1 }), ['c=2', 'a=0']);
    assert.deepEqual(await pending({ sort: 'total', offset: 1, limit: 1 }), ['c=2']);
    await api.post('stats/refresh');
    const { rows } = await search('groups', { queue, sort: 'lag' });
    assert.deepEqual(
      rows.map((row) => `${row.name}=${row.lag}`),
      ['slow=5', 'fast=3'],
    );
  });

  it('pages past 10,000 rows, and reads cursors only for the page', async () => {
    await api.post('configure', { queue: 'wide' });
    api.sql(`insert into queen.queues (name) select 'many' || generate_series(10000, 21999);
             insert into queen.log_partitions (queue_id, name)
             select id, 'many' || generate_series(10000, 21999) from queen.queues where name = 'wide'`);
    for (const [list, queue] of Object.entries({ queues: '', partitions: 'wide' })) {
      const { rows, total } = await search(list, { queue, q: 'many', offset: 11998 });
      assert.deepEqual([total, ...rows.map(({ name }) => name)], [12000, 'many21998', 'many21999']);
    }
    const scans =
      api.sql(`select from queen.queues, queen.search_partitions_v1(tenant_id, name, null, null, 'name', 25, 0)
                           where name = 'wide';
                           select idx_scan + seq_scan from pg_stat_xact_user_tables where relname = 'log_consumers'`);
    assert.equal(Number(scans), 25);
  });

  it('lists the consumers that have popped, with and without an id', async () => {
    const queue = 'seen.jobs';
    const pop = (params, path = `/queue/${queue}`) =>
      api.request('GET', `pop${path}?${new URLSearchParams({ consumerGroup: 'g', autoAck: true, ...params })}`);
    await api.push(queue, range(6));
    await pop({ consumerId: 'Ada', batch: 1 });
    await pop({ batch: 1 });
    await pop({ batch: 1 });
    await pop({ consumerId: 'labels', namespace: 'seen' }, '');
    const waiting = pop({ consumerId: 'late', wait: true, timeout: 60_000 });
    const rows = await eventually(async () => {
      const found = await search('consumers', { queue, sort: 'messages' });
      return found.rows.length >= 4 && found.rows;
    });
    assert.deepEqual(
      rows.map((row) => [row.name, row.openPops, row.pops, row.messages, row.secondsSinceDelivery !== null]),
      [
        ['labels', 0, 1, 3, true],
        ['', 0, 2, 2, true],
        ['Ada', 0, 1, 1, true],
        ['late', 1, 1, 0, false],
      ],
    );
    assert.deepEqual(await names('consumers', { q: 'aDA' }), ['Ada']);
    assert.deepEqual(await names('consumers', { queue, offset: 2, limit: 1 }), ['labels']);
    assert.deepEqual(await names('consumers', { queue, consumerGroup: 'other' }), []);
    await api.push(queue, [1]);
    await waiting;
    await api.call('DELETE', `resources/queues/${queue}`);
    assert.deepEqual(await names('consumers', { queue }), []);
  });

  it('pages through timers by due time', async () => {
    const at = (hours) => new Date(Date.now() - (Date.now() % 1000) + hours * 3_600_000).toISOString();
    const [soon, sooner, late] = [2, 1, 3].map(at);
    const timer = (queue, timerKey, at) => ({ op: 'schedule', queue, timerKey, at, txn: timerKey, payload: 'MQ==' });
    const times = { a: late, 'b c': soon, 'b d': soon, z: sooner };
    await api.post('timers', [
      timer('due.a', 'k', late),
      ...Object.entries(times).map((each) => timer('due.b', ...each)),
    ]);
    const keys = [];
    for (let after = ''; after !== null;) {
      const page = await api.get(`timers/due.b?${new URLSearchParams({ order: 'due', limit: 1, after })}`);
      keys.push(...page.rows.map(({ timerKey }) => timerKey));
      after = page.nextAfter;
    }
    assert.deepEqual(keys, ['z', 'b c', 'b d', 'a']);
    assert.deepEqual(await names('timers', { q: 'due.', sort: 'nextDue' }), ['due.b', 'due.a']);
    for (const query of ['order=size', 'order=due&after=z', `order=due&after=${soon}`])
      assert.equal((await api.request('GET', `timers/due.b?${query}`)).status, 400, query);
  });

  it('rejects an invalid search', async () => {
    const cases = {
      nothing: 404,
      'partitions?queue=absent': 404,
      partitions: 400,
      'groups?sort=total': 400,
      'queues?offset=-1': 400,
      'queues?q=%00': 400,
    };
    for (const [path, status] of Object.entries(cases))
      assert.equal((await api.request('GET', `resources/search/${path}`)).status, status, path);
  });

  it('replays in order, and ends although the messages fail again', async () => {
    await deadLetters('poison', range(10));
    const delivered = [];
    let next = null;
    do {
      ({ next } = await api.post('dlq/replay', { queue: 'poison', limit: 3, after: next }));
      delivered.push(...(await api.consume('poison', { status: 'dlq' })));
    } while (next && delivered.length <= 10);
    assert.deepEqual(payloads(delivered), range(10));
  });

  it('replays only what the filter selects, and reports what it skips', async () => {
    const queue = 'filtered';
    await deadLetters(queue, [1, 2], { partition: 'a' });
    await deadLetters(queue, [3], { partition: 'b' });
    await deadLetters(queue, [4], { partition: 'c', consumerGroup: 'other' });
    const { id } = (await api.get(`dlq?queue=${queue}`)).messages.find(({ data }) => data === 1);
    await api.push(queue, [0], { partition: 'a', transactionId: `dlq:${id}` });
    assert.deepEqual(await api.post('dlq/replay', { queue, partition: 'a' }), {
      success: true,
      replayed: 1,
      skipped: [{ id, reason: 'the queue already has this message' }],
      next: null,
    });
    await api.post('dlq/replay', { queue, consumerGroup: 'other' });
    assert.deepEqual(payloads((await api.get(`dlq?queue=${queue}`)).messages), [3, 1]);
  });

  it('stops a replay at a database error and resumes there', async () => {
    await deadLetters('resumed', range(4));
    api.sql('alter table queen.log_segments add constraint broken check (base_offset <> 4) not valid');
    const { status, body } = await api.request('POST', 'dlq/replay', { queue: 'resumed' });
    api.sql('alter table queen.log_segments drop constraint broken');
    assert.deepEqual([status, body.success, body.replayed], [500, false, 0]);
    await api.post('dlq/replay', { queue: 'resumed', after: body.next });
    assert.deepEqual(payloads(await api.consume('resumed')), range(4));
  });

  it("replays nothing for an invalid request or another tenant's ids", async () => {
    await deadLetters('kept', [1]);
    for (const fields of [
      { queue: undefined },
      { group: 'x' },
      { ids: [] },
      { ids: ['x'] },
      { limit: 0 },
      { after: 'x' },
      { partition: '' },
      { consumerGroup: 1 },
    ]) {
      assert.equal(
        (await api.request('POST', 'dlq/replay', { queue: 'kept', ...fields })).status,
        400,
        JSON.stringify(fields),
      );
    }
    const [{ id }] = (await api.get('dlq?queue=kept')).messages;
    api.sql("update queen.queues set tenant_id = gen_random_uuid() where name = 'kept'");
    assert.deepEqual(await api.post('dlq/replay', { ids: [id], limit: 1 }), {
      success: true,
      replayed: 0,
      skipped: [],
      next: null,
    });
  });

  it('lists a dropped message as dropped, as the counts do', async () => {
    await api.post('configure', { queue: 'lossy', retryLimit: 0, deadLetterQueue: false, dlqAfterMaxRetries: false });
    await api.push('lossy', ['completed', 'dropped', 'dead_letter', 'pending']);
    for (const status of ['completed', 'failed', 'dlq']) await api.consume('lossy', { batch: 1, status });
    const { messages } = await api.get('messages?queue=lossy');
    assert.deepEqual(
      messages.map(({ status }) => status),
      ['pending', 'dead_letter', 'dropped', 'completed'],
    );
    for (const { status, partitionId, transactionId } of messages) {
      assert.deepEqual(payloads((await api.get(`messages?queue=lossy&status=${status}`)).messages), [status]);
      assert.equal((await api.get(`messages/${partitionId}/${transactionId}`)).status, status);
    }
    assert.equal((await api.totals('lossy')).dropped, 1);
  });
});
