// The tests of a report that the server does not run. They must agree with ops/cli/src/commands/audit/report.
import { asError } from "../../lib/hooks";
import { loadAccess, type AccessEntry } from "../access/AccessTable";
import type { ControlCheck } from "./ReportChecks";

/** Judges the access inventory at the end of the period. */
export async function identityChecks(to: string): Promise<ControlCheck[]> {
  const { entries, gap } = await loadAccess({ at: Date.parse(to) < Date.now() ? to : "" }).then(
    ({ entries, coverage }) => ({ entries, gap: coverage.complete ? "" : "The inventory is incomplete." }),
    (error: unknown) => ({ entries: [], gap: asError(error).message }),
  );
  const enabled = entries.filter(({ blocked }) => blocked !== "disabled");
  const people = enabled.filter(
    ({ kind, second_factor, display_name }) => ["user", "entity", "issuer"].includes(kind) && (second_factor || display_name),
  );
  const known = people.filter(({ second_factor }) => ["active", "required", "none"].includes(second_factor));
  function check(name: string, examined: AccessEntry[], fails: (entry: AccessEntry) => boolean, why: string, not_covered = gap) {
    const failures = examined.filter(fails).map(({ name, display_name }) => `${display_name || name} has ${why}.`);
    return { name, examined: examined.length, failed: failures.length, failures, not_covered };
  }
  const unknown = known.length < people.length ? "It is unknown whether some logins use a second factor." : gap;
  return [
    check("second-factors", known, ({ second_factor }) => second_factor === "none", "no second factor", unknown),
    check("root-logins", enabled, ({ root }) => root, "the policy root"),
  ];
}

/** Counts can show an exception, but a pass needs a replay of the audit log since the first rule. */
export function approvalCheck(done: (operation: string) => number): ControlCheck {
  const failed = done("change.bypass");
  return {
    name: "change-approvals",
    examined: failed + done("change.apply") + done("change.exception"),
    failed,
    failures: failed > 0 ? ["Approval was bypassed: see `change.bypass` below."] : [],
    not_covered: "No bypass is recorded. Only `holdfast audit report` recounts each approval.",
  };
}
