// The SQS JSON protocol, through the AWS SDK and sqs-consumer. The SDK verifies the body digests.
import { after, before, test } from 'node:test';
import assert from 'node:assert/strict';
import { QueueDoesNotExist, SQS } from '@aws-sdk/client-sqs';
import { Consumer } from 'sqs-consumer';
import { Broker } from '../support/broker.mjs';
import { eventually } from '../support/eventually.mjs';
import { SECRET } from '../support/tokens.mjs';

process.env.AWS_EC2_METADATA_DISABLED = 'true';

const limit = { timeout: 60_000 };
const config = `
auth: {enabled: true, secret: ${SECRET}}
sqs: {keys: [{id: dummy, secret: ${SECRET}, role: read-write}]}`;
let broker, sqs;

const connect = (secretAccessKey) =>
  new SQS({ endpoint: broker.url, region: 'eu-west-1', credentials: { accessKeyId: 'dummy', secretAccessKey } });

before(async () => {
  broker = await Broker.start({ config });
  sqs = connect(SECRET);
}, limit);

after(async () => {
  sqs?.destroy();
  await broker?.stop();
}, limit);

test('a message arrives with its attributes', limit, async () => {
  const { QueueUrl } = await sqs.createQueue({ QueueName: 'attributes', tags: { team: 'a' } });
  assert.deepEqual((await sqs.listQueueTags({ QueueUrl })).Tags, { team: 'a' });
  const MessageAttributes = { raw: { DataType: 'Binary', BinaryValue: new Uint8Array([0, 255]) } };
  await sqs.sendMessage({ QueueUrl, MessageBody: '"é"\r\n😀', MessageAttributes });
  const { Messages } = await sqs.receiveMessage({
    QueueUrl,
    WaitTimeSeconds: 20,
    MessageAttributeNames: ['All'],
    MessageSystemAttributeNames: ['ApproximateReceiveCount'],
  });
  assert.equal(Messages[0].Body, '"é"\r\n😀');
  assert.deepEqual(Messages[0].MessageAttributes, MessageAttributes);
  assert.deepEqual(Messages[0].Attributes, { ApproximateReceiveCount: '1' });
  assert.equal((await sqs.receiveMessage({ QueueUrl })).Messages, undefined);
});

test('errors have the class and the code that they have on AWS', limit, async () => {
  await assert.rejects(sqs.getQueueUrl({ QueueName: 'missing' }), (error) => {
    assert.ok(error instanceof QueueDoesNotExist);
    assert.equal(error.Code, 'AWS.SimpleQueueService.NonExistentQueue');
    return true;
  });
  await assert.rejects(connect('wrong').listQueues({}), { name: 'SignatureDoesNotMatch' });
});

test('consumers retry a failing message until it is redriven, and finish the others', limit, async () => {
  const target = (await sqs.createQueue({ QueueName: 'failed' })).QueueUrl;
  const RedrivePolicy = JSON.stringify({
    deadLetterTargetArn: 'arn:aws:sqs:eu-west-1:000000000000:failed',
    maxReceiveCount: 3,
  });
  const { QueueUrl } = await sqs.createQueue({ QueueName: 'jobs', Attributes: { RedrivePolicy } });
  const bodies = ['poison', ...'abcdefghi'];
  const handled = [];
  const consumers = [1, 2].map(() =>
    Consumer.create({
      sqs,
      queueUrl: QueueUrl,
      batchSize: 3,
      terminateVisibilityTimeout: true,
      handleMessage: async (message) => {
        handled.push(message.Body);
        if (message.Body === 'poison') throw new Error('cannot be handled');
        return message;
      },
    }),
  );
  try {
    for (const consumer of consumers) consumer.start();
    await sqs.sendMessageBatch({ QueueUrl, Entries: bodies.map((body) => ({ Id: body, MessageBody: body })) });
    const { Messages } = await sqs.receiveMessage({ QueueUrl: target, WaitTimeSeconds: 20 });
    assert.equal(Messages[0].Body, 'poison');
    const AttributeNames = ['ApproximateNumberOfMessages', 'ApproximateNumberOfMessagesNotVisible'];
    await eventually(async () => {
      const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames });
      return !Object.values(Attributes).some(Number);
    });
  } finally {
    for (const consumer of consumers) consumer.stop({ abort: true });
  }
  assert.deepEqual(handled.sort(), [...bodies, 'poison', 'poison'].sort());
});
