import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { isForbidden } from '../lib/api';
import { clip, groupName, NONE, time } from '../lib/format';
import { refresh, type Resource } from '../lib/poll';
import { href } from '../lib/router';
import { withoutOverrides } from './direction';

interface Section {
  title: string;
  note?: ComponentChildren;
  actions?: ComponentChildren;
  children?: ComponentChildren;
}

const LONG_TITLE = 40;

/** `status` stands beside the title. */
export function Page({ title, status, note, actions, children }: Section & { status?: ComponentChildren }) {
  useEffect(() => {
    document.title = `${withoutOverrides(title)} · Queen`;
  }, [title]);
  return (
    <main>
      <header>
        <div>
          <div class="title">
            <h1 tabIndex={-1} class={title.length > LONG_TITLE ? 'long' : undefined}>
              {title}
            </h1>
            {status && <small>{status}</small>}
          </div>
          {note && <p class="muted">{note}</p>}
        </div>
        <div class="actions">{actions}</div>
      </header>
      {children}
    </main>
  );
}

export function Card({ title, note, actions, children }: Section) {
  return (
    <section class="card" aria-label={title}>
      <header>
        <h2>
          {title} <small>{note}</small>
        </h2>
        <div class="actions">{actions}</div>
      </header>
      {children}
    </section>
  );
}

export const Empty = ({ children }: { children: ComponentChildren }) => <p class="empty">{children}</p>;

/** Renders the loading and error states of a resource, and its data once there is any. */
export function Loaded<T>({
  from: { data, error },
  forbidden,
  children,
}: {
  from: Resource<T>;
  /** Shown in place of the error, for a resource that a deployment may withhold on purpose. */
  forbidden?: string;
  children: (data: T) => ComponentChildren;
}) {
  if (forbidden && isForbidden(error)) return <Empty>{forbidden}</Empty>;
  return (
    <>
      {error && (
        <p class="error" role="alert">
          <span>
            {error.message} {data !== undefined && <em>The data below may be out of date.</em>}
          </span>
          <button type="button" onClick={refresh}>
            Retry
          </button>
        </p>
      )}
      {data !== undefined ? children(data) : !error && <Empty>Loading…</Empty>}
    </>
  );
}

type Labelled = { items: Record<string, ComponentChildren> };

export function Tiles({ items }: Labelled) {
  return (
    <dl class="tiles">
      {Object.entries(items).map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** `help` holds a tooltip for each label. */
export function Facts({ items, help }: Labelled & { help?: Record<string, string> }) {
  return (
    <dl class="facts">
      {Object.entries(items).map(([label, value]) => (
        <div key={label}>
          <dt title={help?.[label]}>{label}</dt>
          <dd>{value ?? NONE}</dd>
        </div>
      ))}
    </dl>
  );
}

export type Tone = 'good' | 'warn' | 'bad' | 'info';

export function Badge({ tone, title, children }: { tone?: Tone; title?: string; children: ComponentChildren }) {
  return (
    <span class={`badge ${tone ?? ''}`} title={title}>
      {children}
    </span>
  );
}

/** A time on two lines, for a table that is short of width. */
export function DayAndTime({ at }: { at: string | null }) {
  const [day, clock] = time(at).split(' ');
  return (
    <div class="lines">
      <small>{day}</small> {clock}
    </div>
  );
}

/** Laying out more text than this stalls the tab. */
const MAX_SHOWN = 200_000;

export function Json({ value }: { value: unknown }) {
  return <pre>{clip(JSON.stringify(value ?? null, null, 2), MAX_SHOWN)}</pre>;
}

/** The headers of a message, if it has any. */
export function Headers({ value }: { value?: object }) {
  return value ? <Facts items={{ Headers: <code>{JSON.stringify(value)}</code> }} /> : null;
}

export function Preview({ value }: { value: unknown }) {
  return <code>{clip(JSON.stringify(value ?? null), 200)}</code>;
}

export const QueueLink = ({ queue }: { queue: string }) => <a href={href('queue', { queue })}>{queue}</a>;

export function TaskLink({ queue, taskName }: { queue: string; taskName: string }) {
  return <a href={href('task', { queue, taskName })}>{taskName}</a>;
}

export function JobLink({ queue, jobId }: { queue: string; jobId: string }) {
  return <a href={href('job', { queue, jobId })}>{jobId}</a>;
}

export function GroupLink({ group, queue }: { group: string; queue: string }) {
  return <a href={href('group', { group, queue })}>{groupName(group)}</a>;
}

export interface MessageAddress {
  partitionId: string;
  transactionId: string;
  /** Chooses among messages with the same id. */
  offset?: number;
}

export function MessageLink({ to: { partitionId, transactionId, offset } }: { to: MessageAddress }) {
  return <a href={href('message', { partitionId, transactionId, offset })}>{transactionId}</a>;
}
