import { useLayoutEffect, useState } from 'preact/hooks';

/** A value that is shared between components. */
export class Store<T> extends EventTarget {
  constructor(public value: T) {
    super();
  }

  set(value: T) {
    this.value = value;
    this.dispatchEvent(new Event('change'));
  }
}

export function useStore<T>(store: Store<T>): T {
  const [, setValue] = useState(store.value);
  useLayoutEffect(() => {
    const update = () => setValue(store.value);
    store.addEventListener('change', update);
    return () => store.removeEventListener('change', update);
  }, [store]);
  return store.value;
}
