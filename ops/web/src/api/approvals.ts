import type { Names } from "../lib/names";
import { createStore } from "../lib/store";
import { getAsSelf } from "./client";
import type { ApprovalItem } from "./types";

/** How many requests the user could approve when the inbox was last loaded. */
export const waitingCount = createStore(0);

export interface Inbox {
  items: ApprovalItem[];
  /** What became of the user's own recent requests, the newest first. */
  outcomes: { kind: string; id: number; summary: string; state: string; rejection_reason: string }[];
  display_names: Names;
}

export async function loadInbox(): Promise<Inbox> {
  const inbox = await getAsSelf<Inbox>("/approvals");
  waitingCount.set(inbox.items.filter(({ actionable }) => actionable).length);
  return inbox;
}
