import { change, ignoreStatus, refresh } from "./client";

interface Item {
  name: string;
  updated_at?: string;
}

/** The API replaces an item without asking, so the browser checks that it is the one that the user saw: `saved`, or none. */
export function checkUnchanged(noun: string, name: string, current: Item[], saved?: Item): void {
  if (current.find((item) => item.name === name)?.updated_at === saved?.updated_at) return;
  refresh();
  throw (saved ? changedError : existsError)(noun, name);
}

/** The same check for an item without a time of change: compares the fields that a save would replace. */
export function checkSameFields(noun: string, name: string, current: object | undefined, saved: object): void {
  if (JSON.stringify(current) === JSON.stringify(saved)) return;
  refresh();
  throw changedError(noun, name);
}

/** Writes a policy or a role if it is still at `version`, where 0 means absent. Returns nothing if it is not. */
export async function putIfVersion<T extends { version: number }>(
  path: string,
  body: object,
  version: number,
): Promise<T | undefined> {
  const saved = await change<T>("PUT", path, body, { ifVersion: version }).catch(ignoreStatus(412));
  if (!saved) refresh();
  return saved;
}

export const existsError = (noun: string, name: string) =>
  new Error(`The ${noun} ${name} exists. Edit it, or choose another name.`);
export const changedError = (noun: string, name: string) =>
  new Error(
    `Someone has changed or deleted ${name} since you opened it. Cancel to see the current ${noun.replace(/y$/, "ie")}s.`,
  );
