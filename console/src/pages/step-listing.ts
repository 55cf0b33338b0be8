// The steps of a job as the API lists them.

export interface FanOut {
  name: string;
  created: number;
  finished: number;
}

export interface Step {
  name: string;
  kind: string;
  value?: unknown;
}

export interface Listing extends Record<'steps' | 'pending' | 'signals', Step[]> {
  failedStep: string | null;
  children: FanOut[];
  messages?: { topic: string; value: unknown; at: string }[];
  uncertain?: string[];
}
