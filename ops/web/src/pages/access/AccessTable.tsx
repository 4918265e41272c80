// Who can reach what, as the cluster answers it: now, or at a past time.
import { collect } from "../../api/client";
import { policyPath } from "../../api/proxies";
import type { AccessRule } from "../../api/types";
import { CoverageNotice, type Coverage } from "../../components/Coverage";
import { Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge } from "../../components/Text";
import { csv } from "../../lib/csv";
import { useQuery } from "../../lib/hooks";
import { queryString } from "../../lib/router";
import { download } from "../../lib/values";
import { AccessRules } from "./RuleLines";

export interface AccessEntry {
  kind: string;
  name: string;
  display_name: string;
  accessor: string;
  rules: AccessRule[];
  conditions: string[];
  /** For a path: the proxies through which it can use the secret. */
  proxies: string[];
  blocked: string;
  second_factor: string;
  root: boolean;
  administrator: boolean;
}

interface Line {
  entry?: AccessEntry;
  summary?: { coverage: Coverage };
}

const ENTRIES_MAX = 10_000;
const SECOND_FACTORS: Record<string, string> = {
  active: "with a second factor",
  required: "second factor not yet enrolled",
  none: "no second factor",
  unknown: "second factor unknown",
};

export async function loadAccess(filters: Record<string, string>) {
  const lines = await collect<Line>(`/audit/access${queryString({ ...filters, limit: ENTRIES_MAX })}`);
  const summary = lines.at(-1)?.summary;
  if (!summary) throw new Error("The node did not finish its answer. Try again.");
  return { entries: lines.flatMap(({ entry }) => entry ?? []), coverage: summary.coverage };
}

function save(entries: AccessEntry[], time: string, isComplete: boolean): void {
  const columns = ["kind", "name", "accessor", "blocked", "second_factor", "root", "administrator"] as const;
  const rows = entries.map((entry) => [
    ...columns.map((column) => String(entry[column])),
    entry.rules.map(({ text }) => text).join("\n"),
    entry.conditions.join("\n"),
    time,
    entry.display_name,
  ]);
  download(
    `access-${time.slice(0, 10)}${isComplete ? "" : "-incomplete"}.csv`,
    csv([[...columns, "rules", "conditions", "as_of", "display_name"], ...rows]),
  );
}

function Identity({ name, display_name, kind, accessor, blocked, root, administrator, second_factor }: AccessEntry) {
  return (
    <>
      <strong>
        <Person principal={name} name={display_name} />
      </strong>{" "}
      {root ? <Badge tone="bad">root</Badge> : administrator && <Badge tone="warn">administrator</Badge>}
      <small class="muted">
        {[`${kind} ${accessor.slice(0, 8)}`.trim(), SECOND_FACTORS[second_factor], blocked].filter(Boolean).join(", ")}
      </small>
    </>
  );
}

export function AccessTable({ filters }: { filters: Record<string, string> }) {
  const query = useQuery(queryString(filters), () => loadAccess(filters));
  return (
    <Loaded query={query}>
      {({ entries, coverage }) => (
        <div class="stack">
          <Table
            label="Identities and their rules"
            rows={entries}
            empty={<Empty icon="access" title={coverage.complete ? "Nobody" : "Nobody was found"} />}
            columns={{
              Identity: (entry) => <Identity {...entry} />,
              Rules: ({ rules, proxies }) => (
                <>
                  <AccessRules rules={rules} />
                  {proxies.length > 0 && <small>Can use it through {proxies.map(policyPath).join(", ")}</small>}
                </>
              ),
              Conditions: ({ conditions }) => conditions.map((text) => <small key={text}>{text}</small>),
            }}
          />
          <CoverageNotice coverage={coverage} />
          <div class="actions">
            <button type="button" onClick={() => save(entries, filters.at || new Date().toISOString(), coverage.complete)}>
              Export as CSV
            </button>
          </div>
        </div>
      )}
    </Loaded>
  );
}
