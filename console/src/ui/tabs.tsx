// The sections of a page, of which one is shown. The parameter `tab` of the address names it.
import type { ComponentChildren } from 'preact';
import { useId, useState } from 'preact/hooks';
import { href, route, setParams } from '../lib/router';
import { useStore } from '../lib/store';

export interface Tab {
  name: string;
  label: string;
  content: ComponentChildren;
  hidden?: boolean;
}

/** `initial` is shown while the address names no tab. A later change of it does not take the tab from the reader. */
export function Tabs({ tabs, initial }: { tabs: Tab[]; initial?: string }) {
  const { page, params } = useStore(route);
  const [fallback] = useState(initial);
  const id = useId();
  const shown = tabs.filter(({ hidden }) => !hidden);
  const named = (wanted?: string) => shown.find(({ name }) => name === wanted);
  const current = named(params.tab) ?? named(fallback) ?? shown[0];

  function open(event: MouseEvent, tab: string) {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault(); // following the link would scroll to the top
    setParams({ tab });
  }

  function move(event: KeyboardEvent, from: number) {
    const to = { ArrowLeft: from - 1, ArrowRight: (from + 1) % shown.length, Home: 0, End: -1 }[event.key];
    if (to === undefined || event.altKey || event.metaKey) return;
    event.preventDefault();
    const tab = shown.at(to)?.name;
    setParams({ tab });
    document.getElementById(`${id}-${tab}`)?.focus();
  }

  return (
    <>
      <div class="tabs" role="tablist">
        {shown.map(({ name, label }, index) => (
          <a
            key={name}
            id={`${id}-${name}`}
            role="tab"
            href={href(page, { ...params, tab: name })}
            aria-selected={name === current?.name}
            aria-controls={id}
            tabIndex={name === current?.name ? 0 : -1}
            onClick={(event) => open(event, name)}
            onKeyDown={(event) => move(event, index)}
          >
            {label}
          </a>
        ))}
      </div>
      <div key={current?.name} id={id} class="tab-panel" role="tabpanel" aria-labelledby={`${id}-${current?.name}`}>
        {current?.content}
      </div>
    </>
  );
}
