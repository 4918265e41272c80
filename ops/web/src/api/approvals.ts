import type { Names } from "../lib/names";
import { createStore } from "../lib/store";
import { getAsSelf } from "./client";
import type { ApprovalItem } from "./types";

/** How many requests the user could approve when the inbox was last loaded. */
export const waitingCount = createStore(0);

export async function loadInbox() {
  const inbox = await getAsSelf<{ items: ApprovalItem[]; display_names: Names }>("/approvals");
  waitingCount.set(inbox.items.filter(({ actionable }) => actionable).length);
  return inbox;
}
