// Keeps right-to-left text from reordering the text around it. Names also arrive inside the broker's sentences, where
// nothing marks their ends, so this applies to every string that the console renders.
import { Fragment, options, type ComponentChildren, type VNode } from 'preact';
import { spelledOut } from '../lib/format';

/** Embeddings, overrides and isolates. An element cannot contain them, because a stray one can end its isolation. */
const CONTROL = /[\u202a-\u202e\u2066-\u2069]/g;

/** The blocks of the right-to-left scripts, and the right-to-left mark. */
const LETTER = String.raw`\u0590-\u08ff\u200f\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}`;
/** Quotes, colons and brackets end a phrase, so that the keys and values of JSON keep their order. */
const PHRASE = new RegExp(String.raw`([${LETTER}](?:[${LETTER}\p{M}\u200c\u200d\d _.,!?-]*[${LETTER}])?)`, 'u');

/** Shows the characters that force a direction as escapes. */
export const withoutOverrides = (text: string) => text.replace(CONTROL, spelledOut);

function isolated(children: ComponentChildren): ComponentChildren {
  if (Array.isArray(children)) return children.map(isolated);
  if (typeof children !== 'string') return children;
  const parts = withoutOverrides(children).split(PHRASE);
  // The span keeps the parts together in a flex or grid container.
  return parts.length === 1 ? (
    parts[0]
  ) : (
    <span>{parts.map((part, index) => (index % 2 ? <bdi>{part}</bdi> : part))}</span>
  );
}

/** A `bdi` is isolated already, and the others can hold only text. */
const UNDIVIDED = ['bdi', 'option', 'textarea'];

/** Call this once, before the first render. */
export function isolateRightToLeftText() {
  options.vnode = ({ type, props }: VNode) => {
    const divisible = typeof type === 'string' ? !UNDIVIDED.includes(type) : type === Fragment;
    if (divisible && props.children) props.children = isolated(props.children);
    else if (typeof type === 'string' && typeof props.children === 'string')
      props.children = withoutOverrides(props.children);
  };
}
