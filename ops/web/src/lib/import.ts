import { variableName } from "./export";
import { isObject, parseObject } from "./json";
import type { Contents } from "./reader/reader";
import type { Value } from "./values";

export async function readImport(file: Blob): Promise<Contents> {
  const reader = await import("./reader/reader").catch(() => {
    throw new Error("A part of this page could not be loaded. Reload it, or use holdfast import.");
  });
  return reader.read(file, { isObject, parseObject });
}

/** The same text for equal values, whatever the order of their fields. */
export const canonical = (value: unknown): string =>
  JSON.stringify(value, (_name, part: unknown) =>
    isObject(part) ? Object.fromEntries(Object.entries(part).toSorted(([a], [b]) => (a < b ? -1 : 1))) : part,
  );

/** A download writes `api-key` as `API_KEY`. This gives such variables the names of their secrets again, as `holdfast import` does. */
export function withExistingNames(secrets: Map<string, Value>, existing: Set<string>): [name: string, value: Value][] {
  const others = [...existing].filter((name) => !secrets.has(name) && secrets.has(variableName(name)));
  return Array.from(secrets, ([name, value]) => {
    const origins = existing.has(name) ? [] : others.filter((other) => variableName(other) === name);
    if (origins.length > 1) throw new Error(`${name} is the variable of ${origins.join(" and ")}. Write the name that you mean.`);
    return [origins[0] ?? name, value];
  });
}
