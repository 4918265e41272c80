// Writes drafts. Each names the version that it is based on, so the cluster refuses it after someone else's change.
import { createRequest } from "../../api/change-requests";
import { api, change, get, readValue } from "../../api/client";
import type { History } from "../../api/types";
import { isObject } from "../../lib/json";
import { isBinary, putOf } from "../../lib/values";
import { patchOf } from "../secret/fields";
import { dropDrafts, putDrafts, type Draft } from "./drafts";
import { versionOf } from "./matrix";
import { hide } from "./revealed";

export interface Batch {
  environment: string;
  drafts: Draft[];
}

export function batchesOf(drafts: Draft[]): Batch[] {
  const environments = new Set(drafts.map(({ environment }) => environment));
  return Array.from(environments, (environment) => ({
    environment,
    drafts: drafts.filter((draft) => draft.environment === environment),
  }));
}

function itemOf({ path, version, value }: Draft) {
  const expect = version ? { version } : { absent: true };
  return value === undefined ? { path, expect, delete: true } : { path, expect, put: putOf(value) };
}

/** Saves all batches in one transaction. */
export async function transact(batches: Batch[]): Promise<void> {
  const transactions = batches.map(({ environment, drafts }) => ({ environment, items: drafts.map(itemOf) }));
  if (transactions.length === 0) return;
  await change("POST", "/transactions", { transactions });
  const saved = batches.flatMap(({ drafts }) => drafts);
  hide(saved);
  dropDrafts(saved);
}

/** Returns the id of the request. */
export async function requestApproval({ environment, drafts }: Batch, reason: string): Promise<number> {
  const items = drafts.map(itemOf).map((item) => (item.delete ? { ...item, delete: {} } : item));
  const id = await createRequest({ environment, items }, reason);
  dropDrafts(drafts);
  return id;
}

/** Marks the drafts whose secrets have changed, and returns whether there are any. It reads no value. */
export async function markConflicts(drafts: Draft[]): Promise<boolean> {
  async function check(draft: Draft): Promise<Draft[]> {
    const history = await get<History>(api`/environments/${draft.environment}/history/${draft.path}`).catch(() => undefined);
    const version = versionOf(history?.secret);
    if (!history || version === draft.version) return [];
    return [{ ...draft, conflict: { version, written: history.versions.find((written) => written.version === version) } }];
  }
  const conflicts = (await Promise.all(drafts.map(check))).flat();
  putDrafts(conflicts);
  return conflicts.length > 0;
}

/** Whether the user's changes of fields can be applied to the other person's version. */
export const canMerge = ({ before, value, conflict }: Draft): boolean =>
  Boolean(conflict?.version) && isObject(before) && isObject(value);

/** Bases a draft on the other person's version. If it can be merged, this reads that version, and keeps its other fields. */
export async function rebase(draft: Draft): Promise<void> {
  const { environment, path, before, value } = draft;
  const version = draft.conflict?.version ?? draft.version;
  if (value === undefined && version === 0) return dropDrafts([draft]);
  const rebased = { environment, path, version, value };
  if (!canMerge(draft) || !isObject(before) || !isObject(value))
    return putDrafts([{ ...rebased, isFromOlder: draft.isFromOlder || before !== undefined }]);
  const theirs = await readValue(environment, path, version);
  if (!isObject(theirs) || isBinary(theirs))
    throw new Error(`v${version} has no fields to merge with. Keep their change, and edit the secret again.`);
  const { set, remove } = patchOf(before, value);
  const merged = Object.entries({ ...theirs, ...set }).filter(([name]) => !remove.includes(name));
  putDrafts([{ ...rebased, before: theirs, value: Object.fromEntries(merged) }]);
}
