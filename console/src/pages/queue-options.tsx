import { configure } from '../lib/existing-queue';
import { count } from '../lib/format';
import { Action } from '../ui/dialog';
import { Choice, Field, type Values } from '../ui/form';
import { Badge, Card, Facts } from '../ui/layout';
import { OPTION_FIELDS } from './option-fields';

export type QueueOptions = Record<string, number | boolean | string>;

/** Only a queue that an application declares has these. */
export type OptionSources = Record<string, { source: 'operator' | 'declaration' | 'default'; resetsTo?: unknown }>;

interface Option {
  label: string;
  help: string;
  type: string;
  /** Labels by value. */
  choices?: Record<string, string>;
}

const OPTIONS = Object.entries<Option>(OPTION_FIELDS);

/** Converts the text of a field. Null restores the default. */
function parse({ type }: Option, value = '') {
  if (type === 'boolean') return value === 'true';
  if (value === '') return null;
  return type === 'string' ? value : Number(value);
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
        {OPTIONS.map(([name, { label, help, choices, type }]) =>
          choices ? (
            <Choice label={label} help={help} name={name} options={Object.entries(choices)} initial={current(name)} />
          ) : (
            <Field
              label={label}
              help={help}
              name={name}
              type={type === 'string' ? 'text' : 'number'}
              step={type === 'number' ? 'any' : undefined}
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
