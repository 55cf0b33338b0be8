// The rules in which the steps of a workflow differ from those of a tracked task. `Steps` chooses one set for each
// attempt, and the other files test a rule instead of the type of handler. docs/reference/workflows.md explains the
// differences under "Steps in a task". The Python library has the same rules.

/** The behaviour of steps in one type of handler. */
export interface Rules {
  /** Whether a step's function may wait. The function then runs again from its start when the job wakes. */
  readonly waitsInSteps: boolean;
  /**
   * Whether the handler gets an error that it can catch when its attempt must end early: because the job begins to
   * wait, a step has thrown `Postpone`, or the steps were misused. Otherwise, the promise that the handler awaits never
   * settles, so that no `catch` block takes such an end for a failure.
   */
  readonly catchesHalts: boolean;
  /** Whether a running step finishes and is saved, even if the job must stop or the handler has returned. */
  readonly finishesSteps: boolean;
  /**
   * Whether a saved failure is final. The handler then gets a copy of the error even in the first attempt, so that all
   * attempts see the same. Otherwise, a failure that ends the handler is forgotten, and its step runs again.
   */
  readonly keepsFailures: boolean;
  /**
   * Whether a replay continues the job instead of retrying it. The job then writes no progress until it has replayed
   * its saved steps, and each newly saved step gives it all its retries back.
   */
  readonly resumes: boolean;
}

export const TASK_RULES: Rules = {
  waitsInSteps: true,
  catchesHalts: true,
  finishesSteps: false,
  keepsFailures: false,
  resumes: false,
};
export const WORKFLOW_RULES: Rules = {
  waitsInSteps: false,
  catchesHalts: false,
  finishesSteps: true,
  keepsFailures: true,
  resumes: true,
};
