import { useLayoutEffect, useState } from "preact/hooks";

/** A value outside the component tree. Components that call `use` render again when it changes. */
export function createStore<T>(initial: T) {
  let value = initial;
  const listeners = new Set<() => void>();
  return {
    get: () => value,
    set(next: T) {
      value = next;
      listeners.forEach((listener) => listener());
    },
    use(): T {
      const [, setSeen] = useState(() => value);
      useLayoutEffect(() => {
        const listener = () => setSeen(() => value);
        listeners.add(listener);
        listener();
        return () => void listeners.delete(listener);
      }, []);
      return value;
    },
  };
}
