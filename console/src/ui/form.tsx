import { createContext, type ComponentChildren, type InputHTMLAttributes, type LooseInputHTMLAttributes } from 'preact';
import { useContext, useId, useState } from 'preact/hooks';
import { refresh } from '../lib/poll';
import { setParams, useParams } from '../lib/router';
import { query } from '../lib/url';

export type Values = Record<string, string>;

/** Makes a submit handler that receives the form's values. */
export function submitted(handle: (values: Values) => unknown) {
  return (event: Event) => {
    event.preventDefault();
    handle(Object.fromEntries(new FormData(event.currentTarget as HTMLFormElement)) as Values);
  };
}

/** Converts the value of a field in seconds. An empty field gives undefined. */
export const milliseconds = (seconds?: string) => (seconds ? Math.round(Number(seconds) * 1000) : undefined);

/** Why a dialog's last submission failed, and the name of the field at fault. It is null outside a dialog. */
export const Rejection = createContext<{ field?: string; message?: string } | null>(null);

/** Returns the attributes that tie a control to its help and its error, and a function that lays the three out. */
function useNotes(name: unknown, help?: string) {
  const id = useId();
  const rejection = useContext(Rejection);
  const error = name && rejection?.field === name ? rejection.message : undefined;
  const describedBy = [help && id, error && `${id}-error`].filter(Boolean).join(' ');
  return {
    aria: { 'aria-describedby': describedBy || undefined, 'aria-invalid': error ? true : undefined },
    // The notes are outside the label, so that they describe the control and are not part of its name.
    withNotes: (label: ComponentChildren) =>
      help || rejection ? (
        <div class="field">
          {label}
          {error && (
            <small id={`${id}-error`} class="rejected" role="alert">
              {error}
            </small>
          )}
          {help && <small id={id}>{help}</small>}
        </div>
      ) : (
        <>{label}</>
      ),
  };
}

export function Field({ label, help, ...input }: { label: string; help?: string } & LooseInputHTMLAttributes) {
  const { aria, withNotes } = useNotes(input.name, help);
  return withNotes(
    <label>
      {label}
      <input autocomplete="off" spellcheck={false} {...aria} {...(input as InputHTMLAttributes)} />
    </label>,
  );
}

export function Check({ children, ...input }: Omit<InputHTMLAttributes, 'type' | 'role' | 'list'>) {
  return (
    <label class="inline">
      <input type="checkbox" {...input} />
      <span>{children}</span>
    </label>
  );
}

export const HeadersField = () => <Field label="Headers (JSON object)" name="headers" placeholder="None" />;

export function JobFields() {
  return (
    <>
      <Field
        label="Priority"
        help="0 to 5, highest first. The queue must be unordered."
        name="priority"
        type="number"
        min={0}
        max={5}
        placeholder="0"
      />
      <Field
        label="Job id"
        help="Tracks the job. The queue needs individual acks."
        name="jobId"
        placeholder="Not tracked"
      />
    </>
  );
}

/** Converts the values of JobFields. Empty fields give undefined. */
export function jobValues({ priority, jobId }: Values) {
  return { priority: Number(priority) || undefined, jobId: jobId || undefined };
}

export function PayloadField() {
  return (
    <label>
      Payload (JSON)
      <textarea name="payload" rows={6} required spellcheck={false} placeholder='{"hello": "world"}' />
    </label>
  );
}

/** `options` are pairs of value and label. */
export function Choice({
  label,
  help,
  name,
  options,
  initial,
}: {
  label: string;
  help?: string;
  name: string;
  options: string[][];
  initial: string;
}) {
  const [value, setValue] = useState(initial);
  const { aria, withNotes } = useNotes(name, help);
  return withNotes(
    <label>
      {label}
      <select {...aria} name={name} value={value} onInput={(event) => setValue(event.currentTarget.value)}>
        {options.map(([option, text]) => (
          <option value={option}>{text}</option>
        ))}
      </select>
    </label>,
  );
}

function applyFilters(values: Values) {
  setParams({ ...values, offset: null });
  refresh();
}

interface FilterProps {
  children: ComponentChildren;
  /** The rarer fields, which start folded away unless `usesMore` is set. */
  more?: ComponentChildren;
  usesMore?: boolean;
}

/** A form whose fields become parameters of the page. */
export function Filters({ children, more, usesMore }: FilterProps) {
  return (
    <form key={query(useParams())} class="filters" onSubmit={submitted(applyFilters)}>
      {children}
      <button>Filter</button>
      {more && (
        <details open={usesMore}>
          <summary>More filters</summary>
          <div class="filters">{more}</div>
        </details>
      )}
    </form>
  );
}
