// The names of people that this session has learned, for responses that contain only a principal or a generated entity name.
import { createStore } from "./store";

/** Display names, by principal. Only logins through an identity provider have one. */
export type Names = Record<string, string>;

export const knownNames = createStore<Names>({});
/** Set once a page shows a person whose name is not known. */
export const isNameMissing = createStore(false);

export function learnNames(names: Names = {}): void {
  const known = knownNames.get();
  if (Object.entries(names).some(([principal, name]) => known[principal] !== name)) knownNames.set({ ...known, ...names });
}
