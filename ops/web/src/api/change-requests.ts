// Protected folders and change requests.
import type { Names } from "../components/Person";
import { href, navigate } from "../lib/router";
import { ApiError, call } from "./client";

export interface ChangeRule {
  environment: string;
  /** Empty means the whole environment. */
  folder: string;
  approvals: number;
  exceptions: string[];
}

export interface ChangeItem {
  path: string;
  action: string;
  detail: string;
  reviewed_version: number;
  new_version: number;
  /** Empty unless it writes a value. */
  kind: string;
  old_bytes: number;
  new_bytes: number;
  fields_added: string[];
  fields_changed: string[];
  fields_removed: string[];
  warning?: string;
}

export interface ChangeRequest {
  id: number;
  kind: string;
  environment: string;
  summary: string;
  reason: string;
  state: string;
  requested_by: string;
  created_at?: string;
  expires_at?: string;
  approved_by: string[];
  approvals_needed: number;
  lapsed_approvals: string[];
  closed_by: string;
  rejection_reason: string;
  /** Empty once it is closed. */
  actions: { action: string; allowed: boolean; why_not: string }[];
  display_names: Names;
  items: ChangeItem[];
  rule_before?: ChangeRule;
  rule_after?: ChangeRule;
  admin?: Partial<Record<"grant" | "delegate", { policies: string[] }>>;
}

export const needsApproval = (error: unknown): boolean =>
  error instanceof ApiError && error.problem.reason === "approval-required";

/** Creates a request, opens its page, and returns the confirmation. */
export async function propose(change: object, reason: string): Promise<string> {
  const { id } = await call<ChangeRequest>("POST", "/changes", { body: { ...change, reason } });
  navigate(href(`approvals/changes/${id}`));
  return "Requested approval. Nothing has changed yet.";
}
