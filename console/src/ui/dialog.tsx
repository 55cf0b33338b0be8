// Every change goes through a dialog. The dialog is rendered outside the page and keeps the props that
// it was opened with, so a refresh cannot change what the user is confirming.
import { createContext, type ComponentChildren } from 'preact';
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { ApiError, useRole, type Role, warnings } from '../lib/api';
import { refresh } from '../lib/poll';
import { Store, useStore } from '../lib/store';
import { withoutOverrides } from './direction';
import { Field, Rejection, submitted, type Values } from './form';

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

/** What the content of a dialog asks for, once it knows the effect of the change. */
interface Guard {
  blocked?: boolean;
  confirm?: string;
}

const SetGuard = createContext<((guard: Guard) => void) | null>(null);

/** Lets the content of a dialog hold back its submission, or ask for a typed name. */
export function useGuard({ blocked, confirm }: Guard) {
  const setGuard = useContext(SetGuard);
  useLayoutEffect(() => setGuard?.({ blocked, confirm }), [setGuard, blocked, confirm]);
}

function Dialog({ label, title = label, danger, wide, confirm: always, run, children }: Props) {
  const element = useRef<HTMLDialogElement>(null);
  const [progress, setProgress] = useState('');
  const [error, setError] = useState<{ field?: string; message?: string }>({});
  const [guard, setGuard] = useState<Guard>({});
  const confirm = always ?? guard.confirm;
  const [typed, setTyped] = useState('');
  const confirmed = !guard.blocked && (!confirm || withoutOverrides(typed) === withoutOverrides(confirm));
  useLayoutEffect(() => element.current?.showModal(), []);
  // A long form scrolls, so its error may be out of sight.
  useLayoutEffect(() => {
    if (!error.message) return;
    element.current?.querySelector<HTMLElement>('[aria-invalid]')?.focus({ preventScroll: true });
    element.current?.querySelector('[role=alert]')?.scrollIntoView({ block: 'center' });
  }, [error]);

  function close() {
    if (!element.current) return;
    element.current.close(); // returns the focus to the button
    opened.set(null);
  }

  async function submit(values: Values) {
    if (!run) return;
    const cancelled = () => !element.current;
    setError({});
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
      const invalid = failure instanceof ApiError ? failure.invalid : [];
      const field = invalid.find((name) => element.current?.querySelector(`.field [name="${CSS.escape(name)}"]`));
      setError({ field, message });
      setProgress('');
    }
    refresh();
  }

  return (
    <dialog ref={element} class={wide ? 'wide' : undefined} aria-label={title} onClose={close}>
      <form onSubmit={submitted(submit)}>
        <h2>{title}</h2>
        <SetGuard.Provider value={setGuard}>
          <Rejection.Provider value={error}>{children}</Rejection.Provider>
        </SetGuard.Provider>
        {confirm && (
          <Field
            label={`Type “${confirm}” to confirm`}
            name={guard.confirm && 'confirmed'}
            value={typed}
            onInput={(event) => setTyped(event.currentTarget.value)}
          />
        )}
        {error.message && !error.field && (
          <p class="error" role="alert">
            {error.message}
          </p>
        )}
        <footer>
          <span class="muted">{progress}</span>
          <button type="button" onClick={close}>
            {run && !progress && !label.startsWith('Cancel') ? 'Cancel' : 'Close'}
          </button>
          {run && (
            <button class={danger || guard.confirm ? 'primary danger' : 'primary'} disabled={!!progress || !confirmed}>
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
