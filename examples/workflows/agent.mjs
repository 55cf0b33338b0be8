// An agent that calls a tool or asks its user, until the model has an answer.
import { app, askModel, mail } from './services.mjs';

const search = app.task('search', { queue: 'workflows' }, ({ query }) => `3 results for ${query}`);

export const agent = app.workflow('agent', { queue: 'workflows' }, async ({ user, goal }, job) => {
  const history = [goal];
  for (let n = 0; n < 20; n++) {
    const [action, text] = await job.step(`think ${n}`, () => askModel(history), { timeoutMs: '2m', retries: 3 });
    if (action === 'answer') return text;
    if (action === 'search') {
      history.push(await job.invoke(`search ${n}`, search.call({ query: text })));
    } else {
      await job.step(`ask ${n}`, () => mail(user, text));
      history.push((await job.receive(`reply ${n}`, 'reply')).value);
    }
  }
  return 'No answer';
});
