// Edits of configuration objects: the cluster reports their effect, and holds one with risks until the user confirms it.
import { createStore } from "../lib/store";

export interface EditReport {
  action: string;
  applied: boolean;
  changes: { text: string }[];
  access: { identities: string; gained: string[]; lost: string[] }[];
  remaining: string[];
  risks: string[];
  confirmation: string;
}

/** What the user is shown of a change that waits for confirmation. */
export type Effects = Pick<EditReport, "changes" | "access" | "remaining" | "risks">;

/** The routes that take `require_confirmation`. test_edits.py compares them with the OpenAPI description. */
const EDITS = [
  "(PUT|DELETE) /(policies|roles|cert-roles|issuers|entities|groups|pipelines|break-glass/profiles)/[^/]+",
  "(PUT|DELETE) /(value-rules|alert-sinks|audit/streams)/[^/]+",
  "(PUT|DELETE) /(users|machines)/[^/]+(/grants|/totp|/totp/requirement)?",
  "POST /users/[^/]+/(disable|enable)",
  "(POST|DELETE) /(entity-aliases|entity-merges|offboarding)/[^/]+",
  "DELETE /tokens/(?!self$)[^/]+",
  "(PUT|DELETE) /environments/[^/]+/(connections|creds-roles|stores|routes|proxies|ssh-roles|pki/[^/]+/roles)/[^/]+",
  "(PUT|DELETE) /environments/[^/]+/(schedules|audit-retention)",
  "(PATCH|DELETE) /environments/[^/]+/transit-keys/[^/]+",
  "(PUT|PATCH) /(lockout|expiry|pdca/settings|detection/rules/[^/]+|environments/[^/]+(/pki/[^/]+)?)",
];
const EDIT = new RegExp(`^(${EDITS.join("|")})$`);

export const isEdit = (method: string, path: string): boolean => EDIT.test(`${method} ${path.split("?")[0]}`);

/** The edit that waits for the user's answer. */
export const question = createStore<{ report: Effects; answer: (isConfirmed: boolean) => void } | null>(null);
/** The last edit on this page. */
export const lastEdit = createStore<EditReport | null>(null);

/** Asks the user, and throws unless they accept the risks. */
export async function confirm(report: Effects): Promise<void> {
  const isConfirmed = await new Promise<boolean>((answer) => question.set({ report, answer }));
  question.set(null);
  if (!isConfirmed) throw new Error("The change was not applied.");
}

/** `send` makes the request with more query parameters. */
export async function confirmedEdit<T>(send: (query: string) => Promise<T & { edit?: EditReport }>): Promise<T> {
  for (let query = "require_confirmation=true"; ;) {
    const { edit: report, ...result } = await send(query);
    if (!report || report.applied) {
      lastEdit.set(report ?? null);
      return result as T;
    }
    await confirm(report);
    query = `confirmation=${report.confirmation}`;
  }
}
