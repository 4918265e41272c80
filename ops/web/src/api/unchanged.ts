import { refresh } from "./client";

interface Item {
  name: string;
  updated_at?: string;
}

/** The API replaces an item without asking, so the browser checks that it is the one that the user saw: `saved`, or none. */
export function checkUnchanged(noun: string, name: string, current: Item[], saved?: Item): void {
  if (current.find((item) => item.name === name)?.updated_at === saved?.updated_at) return;
  refresh();
  if (!saved) throw new Error(`The ${noun} ${name} exists. Edit it, or choose another name.`);
  throw changedError(noun, name);
}

/** The same check for an item without a time of change: compares the fields that a save would replace. */
export function checkSameFields(noun: string, name: string, current: object | undefined, saved: object): void {
  if (JSON.stringify(current) === JSON.stringify(saved)) return;
  refresh();
  throw changedError(noun, name);
}

const changedError = (noun: string, name: string) =>
  new Error(`Someone has changed or deleted ${name} since you opened it. Cancel to see the current ${noun}s.`);
