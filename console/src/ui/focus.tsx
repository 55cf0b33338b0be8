// Helps those who use a keyboard to reach the page, and to keep their place in it.

/** Sorting, paging and filtering replace these controls, and a browser then drops the focus. */
const REPLACED = 'main :is(.filters :is(input, select, button), th button, footer button)';

const identity = (control: Element) =>
  [control.closest('section')?.ariaLabel, control.tagName, control.getAttribute('name') ?? control.textContent].join();

/** Moves the focus from a removed control to the one that takes its place. Call this once. */
export function keepFocus() {
  let last: { control: Element; identity: string; byKeyboard: boolean } | undefined;
  const forget = () => (last = undefined);
  addEventListener('hashchange', forget);
  addEventListener('pointerdown', forget);
  addEventListener('focusin', ({ target }) => {
    const control = target as Element;
    last = control.matches(REPLACED)
      ? { control, identity: identity(control), byKeyboard: control.matches(':focus-visible') }
      : undefined;
  });
  new MutationObserver(() => {
    if (!last || last.control.isConnected || document.activeElement !== document.body) return;
    const wanted = last.identity;
    const twin = [...document.querySelectorAll<HTMLElement>(REPLACED)].find((each) => identity(each) === wanted);
    // On the last page Next is disabled, so Previous takes the focus.
    const usable = twin?.matches(':disabled') ? twin.parentElement?.querySelector<HTMLElement>(':enabled') : twin;
    usable?.focus({ preventScroll: !last.byKeyboard });
  }).observe(document.body, { childList: true, subtree: true });
}

/** The address holds the route, so the link cannot name an anchor. */
export function SkipLink() {
  function skip(event: Event) {
    event.preventDefault();
    document.querySelector<HTMLElement>('main h1')?.focus();
  }
  return (
    <a class="skip" href={location.hash || '#/'} onClick={skip}>
      Skip to content
    </a>
  );
}
