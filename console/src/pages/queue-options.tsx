import { configure } from '../lib/existing-queue';
import { count } from '../lib/format';
import { Action } from '../ui/dialog';
import { Choice, Field, type Values } from '../ui/form';
import { Badge, Card, Facts } from '../ui/layout';

export type QueueOptions = Record<string, number | boolean | string>;

/** Only a queue that an application declares has these. */
export type OptionSources = Record<string, { source: 'operator' | 'declaration' | 'default'; resetsTo?: unknown }>;

interface Option {
  label: string;
  help: string;
  /** Labels by value. An option without choices is a number, unless it is `text`. */
  choices?: Record<string, string>;
  text?: boolean;
  fractional?: boolean;
}

const ON_OFF = { true: 'On', false: 'Off' };

/** The options that have an effect. */
const OPTIONS = Object.entries<Option>({
  ackMode: {
    label: 'Ack mode',
    help: 'A cumulative ack also completes the earlier messages of its batch.',
    choices: { cumulative: 'Cumulative', individual: 'Individual' },
  },
  ordering: {
    label: 'Ordering',
    help: 'Without an order, consumers share a partition and acks are individual.',
    choices: { partition: 'By partition', none: 'None' },
  },
  leaseTime: { label: 'Lease (s)', help: 'How long a consumer has before its messages are delivered again.' },
  maxInFlight: {
    label: 'In-flight limit',
    help: 'Running messages for each partition and group of an unordered queue. 0 means no limit.',
  },
  dedupWindowSeconds: {
    label: 'Deduplication window (s)',
    help: 'How long a transaction id counts as a duplicate. 0 turns the check off.',
  },
  retryLimit: { label: 'Retry limit', help: 'Redeliveries after a consumer reports a failure.' },
  retryDelay: { label: 'Retry delay (ms)', help: 'The wait before such a redelivery. 0 means none.' },
  retryBackoff: {
    label: 'Retry backoff',
    help: 'Multiplies the delay after each failure, 1 to 100.',
    fractional: true,
  },
  retryDelayMax: { label: 'Longest retry delay (ms)', help: 'Caps the backoff. 0 means no limit.' },
  maxDeliveries: {
    label: 'Delivery limit',
    help: 'Deliveries before a message is dead-lettered, expired leases included. 0 means no limit.',
  },
  redriveQueue: {
    label: 'Redrive queue',
    help: 'Receives the messages that exceed the delivery limit, instead of the dead letters.',
    text: true,
  },
  deadLetterQueue: {
    label: 'Dead letter queue',
    help: 'Keeps the messages that run out of retries. Otherwise they are dropped.',
    choices: ON_OFF,
  },
  maxPending: { label: 'Backlog limit', help: 'Pushes are rejected while this many messages wait. 0 means no limit.' },
  toleratedWaitSeconds: {
    label: 'Tolerated wait (s)',
    help: 'A longer wait needs action. With 0, the broker decides from the history.',
  },
  alertAfterSeconds: {
    label: 'Alert after (s)',
    help: 'The queue is stalled and critical whenever an unfinished job is older than this. At least 60; 0 turns it off.',
  },
  lossExpected: {
    label: 'Loss expected',
    help: 'Messages that expire or die are a warning, and not critical.',
    choices: ON_OFF,
  },
  delayedProcessing: { label: 'Delivery delay (s)', help: 'Holds back every message for this long after its push.' },
  windowBuffer: { label: 'Window buffer (s)', help: 'Holds back a partition until it has had no push for this long.' },
  minPopWaitTime: { label: 'Minimum pop wait (ms)', help: 'How long a waiting pop may collect a fuller batch.' },
  encryptionEnabled: {
    label: 'Encryption',
    help: 'Encrypts new payloads in the database. The broker needs a key.',
    choices: ON_OFF,
  },
  retentionEnabled: { label: 'Retention', help: 'Enables the two retention ages.', choices: ON_OFF },
  retentionSeconds: {
    label: 'Retain any message (s)',
    help: 'The age at which a message is deleted, consumed or not. 0 means never.',
  },
  completedRetentionSeconds: {
    label: 'Retain consumed messages (s)',
    help: 'The age at which a message that all groups have consumed is deleted. 0 means never.',
  },
  maxWaitTimeSeconds: {
    label: 'Maximum age (s)',
    help: 'Deletes any message of this age, even with retention off. 0 means never.',
  },
  ttl: { label: 'Time to live (s)', help: 'Works like the maximum age. 0 means never.' },
  jobRetentionSeconds: {
    label: 'Keep finished jobs (s)',
    help: 'How long a tracked job and its result can be looked up after it finishes.',
  },
  deadLetterRetentionSeconds: {
    label: 'Dead letter expiry (s)',
    help: 'The age at which a dead letter is deleted. 0 means never.',
  },
});

/** Converts the text of a field. Null restores the default. */
function parse({ choices, text }: Option, value = '') {
  if (choices === ON_OFF) return value === 'true';
  if (value === '') return null;
  return choices || text ? value : Number(value);
}

function EditOptions({ queue, options }: { queue: string; options: QueueOptions }) {
  const current = (name: string) => String(options[name] ?? '');
  async function run(values: Values) {
    // Send only the changes: someone else may be editing other options.
    const edited = OPTIONS.filter(([name]) => values[name] !== current(name));
    const changed = Object.fromEntries(edited.map(([name, option]) => [name, parse(option, values[name])]));
    // The broker keeps dead letters if either option is on.
    if ('deadLetterQueue' in changed) changed.dlqAfterMaxRetries = changed.deadLetterQueue;
    await configure(queue, changed);
    return `Saved the options of ${queue}.`;
  }
  return (
    <Action label="Change options" run={run}>
      <p>
        An empty field restores the declared value or the default. Retention and age limits also delete messages that
        are already stored.
      </p>
      <div class="pairs">
        {OPTIONS.map(([name, { label, help, choices, text, fractional }]) =>
          choices ? (
            <Choice label={label} help={help} name={name} options={Object.entries(choices)} initial={current(name)} />
          ) : (
            <Field
              label={label}
              help={help}
              name={name}
              type={text ? 'text' : 'number'}
              step={fractional ? 'any' : undefined}
              defaultValue={current(name)}
            />
          ),
        )}
      </div>
    </Action>
  );
}

function show(options: QueueOptions, name: string, { choices }: Option) {
  const value = options[name];
  if (choices) return choices[String(value)];
  if (typeof value !== 'number') return value || 'Off';
  if (name === 'alertAfterSeconds' && value === 0) return 'Off';
  const needsRetention = name === 'retentionSeconds' || name === 'completedRetentionSeconds';
  return needsRetention && value && !options.retentionEnabled ? `${count(value)} (retention is off)` : count(value);
}

function plain(value: unknown) {
  if (value === null || value === '') return 'not set';
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function ResetOption({ queue, name, to }: { queue: string; name: string; to: unknown }) {
  async function run() {
    await configure(queue, { [name]: null });
    return `Reset ${name} of ${queue}.`;
  }
  return (
    <Action label="Reset" title={`Reset ${name}`} run={run}>
      <p>The option returns to its declared value or its default, which is {plain(to)}.</p>
    </Action>
  );
}

/** Lists the options that do not have their default, limits included. */
function Sources({ queue, options, sources }: { queue: string; options: QueueOptions; sources: OptionSources }) {
  const items = Object.entries(sources)
    .filter(([name, { source }]) => source !== 'default' && name in options)
    .sort(([a], [b]) => a.localeCompare(b))
    .map(
      ([name, { source, resetsTo }]) =>
        [
          name,
          <>
            {plain(options[name])}{' '}
            {source === 'declaration' ? (
              <Badge>Declared</Badge>
            ) : (
              <>
                <Badge tone="info">Operator</Badge> <ResetOption queue={queue} name={name} to={resetsTo} />
              </>
            )}
          </>,
        ] as const,
    );
  return (
    <Card title="Where values come from">
      <p class="explanation muted">
        An operator’s value overrides the one that the application declares. Unlisted options have their defaults.
      </p>
      <Facts items={Object.fromEntries(items)} />
    </Card>
  );
}

interface Props {
  queue: string;
  reported: QueueOptions;
  sources?: OptionSources;
}

export function Options({ queue, reported, sources }: Props) {
  const options: QueueOptions = {
    ...reported,
    deadLetterQueue: Boolean(reported.deadLetterQueue || reported.dlqAfterMaxRetries),
  };
  return (
    <>
      <Card title="Options" actions={<EditOptions queue={queue} options={options} />}>
        <div class="dense">
          <Facts
            items={Object.fromEntries(OPTIONS.map(([name, option]) => [option.label, show(options, name, option)]))}
            help={Object.fromEntries(OPTIONS.map(([name, { label, help }]) => [label, `${name}: ${help}`]))}
          />
        </div>
      </Card>
      {sources && <Sources queue={queue} options={options} sources={sources} />}
    </>
  );
}
