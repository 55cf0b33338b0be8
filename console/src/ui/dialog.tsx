// Every change goes through a dialog. The dialog is rendered outside the page and keeps the props that
// it was opened with, so a refresh cannot change what the user is confirming.
import type { ComponentChildren } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { useRole, type Role, warnings } from '../lib/api';
import { refresh } from '../lib/poll';
import { Store, useStore } from '../lib/store';
import { withoutOverrides } from './direction';
import { Field, submitted, type Values } from './form';

export interface Progress {
  report: (text: string) => void;
  /** Whether the user has closed the dialog. */
  cancelled: () => boolean;
}

interface Props {
  label: string;
  title?: string;
  danger?: boolean;
  /** Leaves room for the lines of a traceback. */
  wide?: boolean;
  /** A name that the user must type to confirm. */
  confirm?: string;
  /** Makes the change and describes the result, or returns ''. Without it, the dialog only shows its content. */
  run?: (values: Values, progress: Progress) => Promise<string>;
  children: ComponentChildren;
}

const opened = new Store<Props | null>(null);
const notice = new Store<{ text: string } | null>(null);
addEventListener('hashchange', () => opened.set(null));

/** A button that opens a dialog. `unavailable` is a reason to disable it. */
export function Action({
  needs = 'read-write',
  unavailable,
  ...props
}: Props & { needs?: Role; unavailable?: string }) {
  const reason = useRole(needs) || !props.run ? unavailable : `Requires the ${needs} role`;
  return (
    <button class={props.danger ? 'danger' : ''} disabled={!!reason} title={reason} onClick={() => opened.set(props)}>
      {props.label}
    </button>
  );
}

function Dialog({ label, title = label, danger, wide, confirm, run, children }: Props) {
  const element = useRef<HTMLDialogElement>(null);
  const [progress, setProgress] = useState('');
  const [error, setError] = useState('');
  const [typed, setTyped] = useState('');
  const confirmed = withoutOverrides(typed) === withoutOverrides(confirm ?? '');
  useLayoutEffect(() => element.current?.showModal(), []);

  function close() {
    if (!element.current) return;
    element.current.close(); // returns the focus to the button
    opened.set(null);
  }

  async function submit(values: Values) {
    if (!run) return;
    const cancelled = () => !element.current;
    setError('');
    setProgress('Working…');
    try {
      warnings.clear();
      const result = await run(values, { report: setProgress, cancelled });
      const text = [result, ...warnings].join(' Warning: ');
      notice.set(text ? { text } : null);
      close();
    } catch (failure) {
      const { message } = failure as Error;
      if (cancelled()) notice.set({ text: `${label} failed: ${message}` });
      setError(message);
      setProgress('');
    }
    refresh();
  }

  return (
    <dialog ref={element} class={wide ? 'wide' : undefined} aria-label={title} onClose={close}>
      <form onSubmit={submitted(submit)}>
        <h2>{title}</h2>
        {children}
        {confirm && (
          <Field label={`Type “${confirm}” to confirm`} onInput={(event) => setTyped(event.currentTarget.value)} />
        )}
        {error && (
          <p class="error" role="alert">
            {error}
          </p>
        )}
        <footer>
          <span class="muted">{progress}</span>
          <button type="button" onClick={close}>
            {run && !progress && !label.startsWith('Cancel') ? 'Cancel' : 'Close'}
          </button>
          {run && (
            <button class={danger ? 'primary danger' : 'primary'} disabled={!!progress || !confirmed}>
              {label}
            </button>
          )}
        </footer>
      </form>
    </dialog>
  );
}

const NOTICE_MS = 20_000;

/** The open dialog, and the result of the last action. */
export function Overlays() {
  const dialog = useStore(opened);
  const shown = useStore(notice);
  useEffect(() => {
    const timer = setTimeout(() => notice.set(null), NOTICE_MS);
    return () => clearTimeout(timer);
  }, [shown]);
  return (
    <>
      {dialog && <Dialog {...dialog} />}
      <div role="status">
        {shown && (
          <p class="notice">
            <span>{shown.text}</span>
            <button onClick={() => notice.set(null)}>Dismiss</button>
          </p>
        )}
      </div>
    </>
  );
}
