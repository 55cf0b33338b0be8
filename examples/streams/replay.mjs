import { App } from 'queen-broker';

const mail = new App().queues('orders').group('mail');

for (const letter of await mail.deadLetters()) console.log(letter.partition, letter.error);
console.log('retried:', await mail.retryFailed());

await mail.seek('all');
console.log('lag:', (await mail.counts()).lag);
