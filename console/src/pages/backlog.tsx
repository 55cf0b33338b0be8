import { compact } from '../lib/format';
import { useSamples } from '../lib/poll';
import { Chart } from '../ui/chart';

/** Charts each new value of `counts`. */
export function BacklogChart({ counts }: { counts: { pending: number; processing: number } }) {
  const samples = useSamples(counts);
  return (
    <Chart
      title="Backlog, live"
      times={samples.map(({ time }) => time)}
      format={compact}
      series={{
        Pending: samples.map(({ value }) => value.pending),
        Processing: samples.map(({ value }) => value.processing),
      }}
    />
  );
}
