import { summarize } from '../lib/errors';
import { NONE } from '../lib/format';
import { usePoll } from '../lib/poll';
import { useParams } from '../lib/router';
import { v1 } from '../lib/url';
import { Field } from './form';

type Props = { error: string | null | undefined };

/** A consumer's error in a table cell. */
export function ErrorSummary({ error }: Props) {
  return error ? <span class="error-summary">{summarize(error)}</span> : <span class="muted">{NONE}</span>;
}

/** A consumer's error in full. The summary comes first, because the exception may be at the end of a long text. */
export function ErrorText({ error, open }: Props & { open?: boolean }) {
  if (!error) return <span class="muted">No error was reported.</span>;
  const summary = summarize(error);
  if (summary === error.trim()) return <p>{summary}</p>;
  return (
    <details class="traceback" open={open}>
      <summary>{summary}</summary>
      <pre>{error}</pre>
    </details>
  );
}

/** Warns before dead jobs of a queue run again, if its workers have failure hooks. */
export function HookWarning({ queue }: { queue: string }) {
  const { data } = usePoll<{ failureHooks?: boolean }>(v1`resources/queues/${queue}/options`, { atLeast: Infinity });
  if (!data?.failureHooks) return null;
  return (
    <p class="warning">
      The queue <b>{queue}</b> has failure hooks, which may have run for its dead jobs. This does not undo what they
      did.
    </p>
  );
}

/** The fields of a filter that select a kind of failure. */
export function FailureFields() {
  const { errorType, errorPlace, error } = useParams();
  return (
    <>
      <Field label="Error type" name="errorType" defaultValue={errorType} />
      <Field label="Raised at" name="errorPlace" defaultValue={errorPlace} />
      <Field label="Error contains" name="error" defaultValue={error} />
    </>
  );
}
