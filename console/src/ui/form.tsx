import type { ComponentChildren, InputHTMLAttributes } from 'preact';
import { useState } from 'preact/hooks';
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

export function Field({ label, ...input }: { label: string } & InputHTMLAttributes) {
  return (
    <label>
      {label}
      <input autocomplete="off" spellcheck={false} {...input} />
    </label>
  );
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
  name,
  options,
  initial,
}: {
  label: string;
  name: string;
  options: string[][];
  initial: string;
}) {
  const [value, setValue] = useState(initial);
  return (
    <label>
      {label}
      <select name={name} value={value} onInput={(event) => setValue(event.currentTarget.value)}>
        {options.map(([option, text]) => (
          <option value={option}>{text}</option>
        ))}
      </select>
    </label>
  );
}

function applyFilters(values: Values) {
  setParams(values);
  refresh();
}

/** A form whose fields become parameters of the page. */
export function Filters({ children }: { children: ComponentChildren }) {
  return (
    <form key={query(useParams())} class="filters" onSubmit={submitted(applyFilters)}>
      {children}
      <button>Filter</button>
    </form>
  );
}
