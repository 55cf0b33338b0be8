import type { ComponentChildren, InputHTMLAttributes, LooseInputHTMLAttributes } from 'preact';
import { useId, useState } from 'preact/hooks';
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

/** The help is outside the label, so that it describes the control and is not part of its name. */
function WithHelp({ id, help, children }: { id: string; help?: string; children: ComponentChildren }) {
  if (!help) return <>{children}</>;
  return (
    <div class="field">
      {children}
      <small id={id}>{help}</small>
    </div>
  );
}

export function Field({ label, help, ...input }: { label: string; help?: string } & LooseInputHTMLAttributes) {
  const id = useId();
  return (
    <WithHelp id={id} help={help}>
      <label>
        {label}
        <input
          autocomplete="off"
          spellcheck={false}
          aria-describedby={help && id}
          {...(input as InputHTMLAttributes)}
        />
      </label>
    </WithHelp>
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
  const id = useId();
  return (
    <WithHelp id={id} help={help}>
      <label>
        {label}
        <select
          aria-describedby={help && id}
          name={name}
          value={value}
          onInput={(event) => setValue(event.currentTarget.value)}
        >
          {options.map(([option, text]) => (
            <option value={option}>{text}</option>
          ))}
        </select>
      </label>
    </WithHelp>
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
