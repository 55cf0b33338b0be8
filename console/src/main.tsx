import { render, type ComponentType } from 'preact';
import { useEffect, useErrorBoundary } from 'preact/hooks';
import { isTransient, session, signIn, type ApiError, type Identity } from './lib/api';
import { interval, refresh, RETRY_MS } from './lib/poll';
import { href, route } from './lib/router';
import { useStore } from './lib/store';
import { Brokers } from './pages/brokers';
import { DeadLetters } from './pages/dead-letters';
import { Group, Groups } from './pages/groups';
import { Job } from './pages/job';
import { Jobs } from './pages/jobs';
import { Keys } from './pages/keys';
import { Message, Messages } from './pages/messages';
import { Overview } from './pages/overview';
import { Queue } from './pages/queue';
import { Queues } from './pages/queues';
import { Schedules } from './pages/schedules';
import { Strategies } from './pages/strategies';
import { Task, Tasks } from './pages/tasks';
import { Timers } from './pages/timers';
import { Traces } from './pages/traces';
import { Workers } from './pages/workers';
import { Overlays } from './ui/dialog';
import { isolateRightToLeftText } from './ui/direction';
import { keepFocus, SkipLink } from './ui/focus';
import { Field, submitted } from './ui/form';
import { Page } from './ui/layout';

/** A page has either a `label` in the menu or a `parent` that has one. A `section` starts a group of the menu. */
const PAGES: { name: string; View: ComponentType; label?: string; parent?: string; section?: string }[] = [
  { name: 'overview', View: Overview, label: 'Overview' },
  { name: 'tasks', View: Tasks, label: 'Tasks', section: 'Work' },
  { name: 'task', View: Task, parent: 'tasks' },
  { name: 'jobs', View: Jobs, label: 'Jobs' },
  { name: 'job', View: Job, parent: 'jobs' },
  { name: 'workers', View: Workers, label: 'Workers' },
  { name: 'schedules', View: Schedules, label: 'Schedules' },
  { name: 'queues', View: Queues, label: 'Queues', section: 'Messaging' },
  { name: 'queue', View: Queue, parent: 'queues' },
  { name: 'dead-letters', View: DeadLetters, label: 'Dead letters' },
  { name: 'groups', View: Groups, label: 'Consumer groups' },
  { name: 'group', View: Group, parent: 'groups' },
  { name: 'messages', View: Messages, label: 'Messages' },
  { name: 'message', View: Message, parent: 'messages' },
  { name: 'timers', View: Timers, label: 'Timers' },
  { name: 'traces', View: Traces, label: 'Traces' },
  { name: 'keys', View: Keys, label: 'Keys and locks', section: 'System' },
  { name: 'brokers', View: Brokers, label: 'Brokers' },
  { name: 'strategies', View: Strategies, label: 'Strategies' },
];

const Brand = () => (
  <div class="brand">
    <img src="console/icon.svg" alt="" />
    Queen
  </div>
);

function Sidebar({ current, identity }: { current?: string; identity: Identity }) {
  return (
    <aside>
      <Brand />
      <nav>
        {PAGES.map(({ name, label, section }) => (
          <>
            {section && <span class="section">{section}</span>}
            {label && (
              <a href={href(name)} aria-current={name === current && 'page'}>
                {label}
              </a>
            )}
          </>
        ))}
      </nav>
      <div class="actions">
        <button onClick={refresh}>Refresh</button>
        <select
          aria-label="Refresh interval"
          value={useStore(interval)}
          onInput={(event) => interval.set(Number(event.currentTarget.value))}
        >
          {[2, 10, 60].map((seconds) => (
            <option value={seconds * 1000}>{seconds} s</option>
          ))}
          <option value={0}>Off</option>
        </select>
      </div>
      <small>{identity.standalone ? 'Authentication is off' : `${identity.user_id} (${identity.role})`}</small>
      {!identity.standalone && <button onClick={() => void signIn('')}>Sign out</button>}
    </aside>
  );
}

function SignIn({ problem }: { problem: ApiError }) {
  const needsToken = problem.status >= 400 && problem.status < 500;
  useEffect(() => {
    if (needsToken || !isTransient(problem)) return undefined;
    const timer = setTimeout(() => void signIn(), RETRY_MS);
    return () => clearTimeout(timer);
  }, [needsToken, problem]);
  return (
    <form class="card sign-in" onSubmit={submitted(({ token }) => signIn(token))}>
      <Brand />
      {needsToken && (
        <>
          <p class="muted">This broker requires a JSON Web Token. It is kept until you close this tab.</p>
          <Field label="Token" name="token" type="password" required autofocus />
        </>
      )}
      {problem.message && (
        <p class="error" role="alert">
          {problem.message}
        </p>
      )}
      <button class="primary">{needsToken ? 'Sign in' : 'Retry'}</button>
    </form>
  );
}

function Content({ View }: { View?: ComponentType }) {
  const [error, reset] = useErrorBoundary((cause) => console.error(cause)) as [Error | undefined, () => void];
  if (error)
    return <Page title="This page failed" note={error.message} actions={<button onClick={reset}>Retry</button>} />;
  return View ? <View /> : <Page title="Page not found" note="Choose a page from the menu." />;
}

function App() {
  const { identity, problem } = useStore(session);
  const { page: name } = useStore(route);
  const page = PAGES.find((each) => each.name === name);
  if (!identity) return problem && <SignIn problem={problem} />;
  return (
    <>
      <SkipLink />
      <Sidebar current={page?.parent ?? name} identity={identity} />
      <Content key={name} View={page?.View} />
      <Overlays />
    </>
  );
}

isolateRightToLeftText();
keepFocus();
render(<App />, document.body);
void signIn();
