// The fields of the REST API that the pages use. Times are RFC 3339, and absent where there is none.
import type { Names } from "../components/Person";

export interface Environment {
  name: string;
  description: string;
  secrets: number;
  key_version: number;
  approvals: number;
  emergency_approvals: number;
}
export interface Secret {
  path: string;
  newest_version: number;
  description: string;
  owner: string;
  type: string;
  tags: string[];
  custom: Record<string, string>;
  created_at?: string;
  updated_at?: string;
  deleted: boolean;
  expires_at?: string;
  rotation_due_at?: string;
}
export interface Version {
  version: number;
  state: string;
  created_at?: string;
  created_by: string;
  size_bytes: number;
  structured: boolean;
}
export interface History {
  secret: Secret;
  versions: Version[];
}
export interface Token {
  accessor: string;
  principal: string;
  display_name: string;
  policies: string[];
  roles: string[];
  /** From its entity and groups. Only in lookups. */
  identity_policies?: string[];
  /** The environments that it is bound to. Empty means all. */
  environments: string[];
  login: string;
  /** 0 if it cannot be renewed. */
  renewal_ms: number;
  expires_latest_at?: string;
  expires_at?: string;
  last_used_at?: string;
}
export interface Grants {
  policies: string[];
  roles: string[];
  environments: string[];
}
export interface User {
  name: string;
  grants: Grants;
  disabled: boolean;
  has_totp: boolean;
  requires_totp: boolean;
  recovery_codes_left: number;
  /** They have not set a password yet. */
  invited: boolean;
  invitation_expires_at?: string;
  locked_until?: string;
  last_used_at?: string;
}
export interface Machine {
  name: string;
  role_id: string;
  grants: Grants;
  last_used_at?: string;
}
export interface Role {
  name: string;
  version: number;
  description: string;
  policies: string[];
}
export interface Conditions {
  addresses?: string[];
  hours?: string;
  mfa?: boolean;
  token_age_ms_max?: number;
}
export interface Rule {
  environment: string;
  path: string;
  capabilities: string[];
  deny: boolean;
  conditions?: Conditions;
}
export interface Policy {
  name: string;
  rules: Rule[];
  /** The HCL or JSON of a Vault policy. If it is set, `rules` only summarize it. */
  vault_text?: string;
  version: number;
  updated_at?: string;
}
export interface AccessRule {
  policy: string;
  via: string[];
  deny: boolean;
  text: string;
}
export interface Judgement {
  allowed: boolean;
  why: string;
  decided_by?: { policy: string; number: number; roles: string[] };
}
export interface AuditRecord {
  seq: number;
  stamp: string;
  actor: string;
  /** How the actor is shown today. It is not part of the record. */
  actor_name?: string;
  source: string;
  program?: string;
  operation: string;
  environment: string;
  subject: string;
  /** How the subject is shown today, if it names a person. It is not part of the record. */
  subject_name?: string;
  version: number;
  outcome: string;
  reason: string;
  reason_code: string;
  request_id: string;
  accessor: string;
  detail: string;
}
export interface Pipeline {
  paused: boolean;
  name: string;
  environment: string;
  issuer: string;
  url: string;
  jwks_url: string;
  jwks: string;
  audiences: string[];
  bound_claims: Record<string, string>;
  allow_pull_requests: boolean;
  read_folders: string[];
  write_folders: string[];
  proxies: string[];
  policies: string[];
  bound_cidrs: string[];
  ttl_ms: number;
  hold_ms: number;
  updated_at: string;
}
export interface PipelineRun {
  id: number;
  pipeline: string;
  environment: string;
  state: "running" | "held" | "ended";
  outcome: string;
  accessor: string;
  repository: string;
  git_ref: string;
  commit: string;
  actor: string;
  ci_run: string;
  attempt: string;
  ci_job: string;
  started_at: string;
  expires_at: string;
  ended_at?: string;
  hold_ends_at?: string;
  revoked_at?: string;
  deployments: { record: number; result: string }[];
}
export interface Health {
  node_id: number;
  role: string;
  status: string;
  ready: boolean;
  version: string;
  indicators: { name: string; status: string; says: string }[];
}
export interface Rotation {
  environment: string;
  path: string;
  state: string;
  is_late: boolean;
  schedule: string;
  skipped: string;
  due_at?: string;
  connection: string;
  last_failure: string;
  old_version: number;
  grace_ends_at?: string;
  waits_for: string[];
}
export interface RotationStatus {
  rotations: Rotation[];
  next_cursor: string;
}
export interface ApprovalItem {
  kind: string;
  id: number;
  environment: string;
  requester: string;
  summary: string;
  reason: string;
  requested_at?: string;
  expires_at?: string;
  approved_by: string[];
  approvals_needed: number;
  actionable: boolean;
}
export interface Promotion {
  id: number;
  from: string;
  to: string;
  requested_by: string;
  created_at?: string;
  expires_at?: string;
  approved_by: string[];
  approvals_needed: number;
  state: string;
  reason: string;
  items: PromotionItem[];
  actions: string[];
  display_names: Names;
}
export interface PromotionItem {
  from: string;
  from_version: number;
  to: string;
  to_version: number;
  kind: string;
  /** It is 0, and the lists of fields are empty, if the comparison is withheld. */
  to_bytes: number;
  fields_added: string[];
  fields_removed: string[];
  fields_changed: string[];
  warning?: string;
}
export interface BreakGlassProfile {
  name: string;
  description: string;
  requesters: string[];
  policies: string[];
  approvers: { name: string }[];
  approvals: number;
  ttl_ms_max: number;
  warnings: string[];
  display_names: Names;
  /** The mounts of the identity providers without which it does not work. */
  providers_needed: string[];
}
export interface BreakGlassRequest {
  id: number;
  kind: string;
  state: string;
  profile: string;
  requester: string;
  reason: string;
  policies: string[];
  ttl_ms: number;
  requested_at?: string;
  expires_at?: string;
  ends_at?: string;
  approvers: string[];
  approvals_needed: number;
  approvals: { approver: string; approved_at?: string; comment: string; valid: boolean }[];
  require_signature: boolean;
  text_to_sign: string;
  /** What its policies allow. Not in lists. */
  rules?: AccessRule[];
  activated_at?: string;
  closed_at?: string;
  closed_by: string;
  close_reason: string;
  review_due_at?: string;
  review_overdue: boolean;
  reviewed_at?: string;
  reviewed_by: string;
  review_notes: string;
  allowed_actions: string[];
  allow_permission_changes: boolean;
  allow_lasting_credentials: boolean;
  display_names: Names;
}
