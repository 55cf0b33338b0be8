// The rules in which the steps of a workflow differ from those of a tracked task.
// docs/reference/workflows.md explains them. The Python library has the same.

export interface Rules {
  /** A step's function may wait, and then runs again. */
  readonly waitsInSteps: boolean;
  /** A wait, a `Postpone` and a misuse reach the handler as errors that it can survive. */
  readonly catchesHalts: boolean;
  /** A running step finishes and is saved, also if the job must stop or the handler has ended. */
  readonly finishesSteps: boolean;
  /** A saved failure is final, and the handler gets a copy of its error from the first time on. */
  readonly keepsFailures: boolean;
  /** A replay is no new attempt: it writes no progress, and each new step renews the retries. */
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
