// Protected folders and change requests.
import type { Names } from "../components/Person";
import { knownNames, learnNames } from "../lib/names";
import { href, navigate } from "../lib/router";
import { ApiError, call } from "./client";
import type { Rule } from "./types";

export interface ChangeRule {
  environment: string;
  /** Empty means the whole environment. */
  folder: string;
  approvals: number;
  exceptions: string[];
  auto_apply: boolean;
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
  consequences: string[];
  approvers: string[];
  can_reveal: boolean;
  /** Its last approval will apply it. */
  auto_apply: boolean;
  admin?: Partial<Record<"grant" | "delegate", { grantee: string; policies: string[]; ttl_ms: number }>> & {
    put_policy?: { rules: Rule[] };
  };
}

/** The summary, with the logins of a generated entity in place of its name. The inbox then shows them too. */
export function summaryOf({ summary, admin }: ChangeRequest): string {
  const [, before, entity, after, logins] =
    (admin && /^(.*?)entity\/(entity_[0-9a-f]+)(| .*?); that entity is (.*)/.exec(summary)) ?? [];
  if (!entity || !logins) return summary;
  learnNames({ [entity]: logins, ...knownNames.get() });
  return before + logins + after;
}

export const needsApproval = (error: unknown): boolean =>
  error instanceof ApiError && error.problem.reason === "approval-required";

/** Returns the id of the new request. */
export async function createRequest(change: object, reason: string): Promise<number> {
  return (await call<ChangeRequest>("POST", "/changes", { body: { ...change, reason } })).id;
}

/** Creates a request, opens its page, and returns the confirmation. */
export async function propose(change: object, reason: string): Promise<string> {
  const id = await createRequest(change, reason);
  navigate(href(`approvals/changes/${id}`));
  return "Requested approval. Nothing has changed yet.";
}
