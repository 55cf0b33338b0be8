// Asks for the signal "approved" or "rejected", with two reminders.
import { StepTimeoutError } from 'queen-broker';
import { app, mail } from './services.mjs';

export const approval = app.workflow('approval', { queue: 'workflows' }, async ({ approver }, job) => {
  for (const subject of ['Please decide', 'Reminder', 'Last reminder']) {
    await job.step(subject, () => mail(approver, subject));
    try {
      return (await job.waitForAny(`after ${subject}`, ['approved', 'rejected'], { timeoutMs: '2d' })).name;
    } catch (error) {
      if (!(error instanceof StepTimeoutError)) throw error;
    }
  }
  return 'expired';
});
