// The period is in the URL, so a summary can be bookmarked and shared.
import { collect, get } from "../../api/client";
import type { AuditRecord } from "../../api/types";
import { type Coverage, CoverageNotice } from "../../components/Coverage";
import { ActionButton } from "../../components/Dialog";
import { Field, formValues } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Command, Time } from "../../components/Text";
import { number, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, navigate, queryString } from "../../lib/router";
import { AuditPage } from "./AuditPage";
import { approvalCheck, identityChecks } from "./checks";
import { exportRecords } from "./export";
import { RecordButton } from "./Records";
import { type ControlCheck, ReportChecks } from "./ReportChecks";

const DAY_MS = 86_400_000;
const FRAMEWORKS = ["soc2", "hipaa", "pci", "gdpr"];
const OUTCOMES = ["done", "denied", "refused", "violation"];

/** Whole days in UTC. `to` is exclusive. */
interface Period {
  from: string;
  to: string;
}
interface SummaryPage {
  groups: { operation_name: string; outcome: string; count: number }[];
  next_seq: number;
  coverage: Coverage;
  checks: ControlCheck[];
}

const day = (ms: number) => new Date(ms).toISOString().slice(0, 10);
const dayOr = (text: string | null, otherwise: number) => day(Date.parse(text ?? "") || otherwise);
const midnight = (date: string, days = 0) => `${day(Date.parse(date) + days * DAY_MS)}T00:00:00Z`;

/** Operations with requests that did not succeed come first, and then the most frequent. */
function byAttention([, a]: [string, Record<string, number>], [, b]: [string, Record<string, number>]): number {
  const failures = ({ denied = 0, refused = 0, violation = 0 }) => denied + refused + violation;
  return failures(b) - failures(a) || (b.done ?? 0) - (a.done ?? 0);
}

async function summarize(period: Period) {
  const counts = new Map<string, Record<string, number>>();
  let first: SummaryPage | undefined;
  for (let from_seq = 0; ;) {
    const page = await get<SummaryPage>(`/audit/summary${queryString({ ...period, from_seq })}`);
    first ??= page;
    for (const { operation_name: name, outcome, count } of page.groups)
      counts.set(name, { ...counts.get(name), [outcome]: (counts.get(name)?.[outcome] ?? 0) + count });
    from_seq = page.next_seq;
    if (from_seq > 0) continue;
    const approvals = approvalCheck((operation) => counts.get(operation)?.done ?? 0);
    const checks = [...first.checks, ...(await identityChecks(period.to)), approvals];
    return { rows: [...counts].toSorted(byAttention), coverage: first.coverage, checks };
  }
}

function Summary(period: Period) {
  const query = useQuery(queryString({ ...period }), () => summarize(period));
  // In a search, the end of the period is inclusive.
  const filters = { from: period.from, to: new Date(Date.parse(period.to) - 1).toISOString() };
  const cell =
    (outcome: string) =>
    ([operation, counts]: [string, Record<string, number>]) =>
      counts[outcome] ? (
        <a
          href={href("audit", { ...filters, operation, outcome })}
          aria-label={`${number(counts[outcome])} ${operation} ${outcome}`}
        >
          {number(counts[outcome])}
        </a>
      ) : (
        <span class="muted">0</span>
      );
  const actions = (
    <>
      <ActionButton label="Export as CSV" run={() => exportRecords(filters, "csv")} />
      <ActionButton label="Export as JSON lines" run={() => exportRecords(filters, "jsonl")} />
    </>
  );
  return (
    <Card title="Tests and records of this period" actions={actions}>
      <Loaded query={query}>
        {({ rows, coverage, checks }) => (
          <div class="stack">
            <CoverageNotice coverage={coverage} />
            <ReportChecks checks={checks} isComplete={coverage.complete} />
            <Table
              label="Records by operation and outcome"
              isNarrow
              rows={rows}
              empty={<Empty icon="audit" title="No records in this period" />}
              columns={{
                Operation: ([operation]) => <code>{operation}</code>,
                ...Object.fromEntries(
                  OUTCOMES.map((outcome) => [outcome.replace(/^./, (first) => first.toUpperCase()), cell(outcome)]),
                ),
              }}
            />
          </div>
        )}
      </Loaded>
    </Card>
  );
}

function EarlierReports() {
  const query = useQuery("/audit/records?operation=audit.report&outcome=done&limit=20", collect<AuditRecord>);
  return (
    <Loaded query={query}>
      {(records) => (
        <Table
          label="Earlier reports"
          rows={records}
          empty={<p class="muted">No report has been written yet.</p>}
          columns={{
            Record: (record) => <RecordButton {...record} />,
            Written: ({ stamp }) => <Time at={stamp} />,
            By: ({ actor, actor_name }) => <Person principal={actor} name={actor_name} />,
            "Digest of its files": ({ subject }) => <code>{subject}</code>,
          }}
        />
      )}
    </Loaded>
  );
}

export function Reports({ query }: { query: URLSearchParams }) {
  const [first, last] = [dayOr(query.get("first"), Date.now() - 29 * DAY_MS), dayOr(query.get("last"), Date.now())];
  const framework = FRAMEWORKS.find((name) => name === query.get("framework")) ?? "soc2";
  const period = { from: midnight(first), to: midnight(last, 1) };
  return (
    <AuditPage tab="reports" command={shell`holdfast audit query --since ${period.from} --until ${period.to} --format csv`}>
      <form
        key={String(query)}
        class="card search"
        onSubmit={(event) => {
          event.preventDefault();
          const form = formValues(event.currentTarget);
          navigate(
            href("audit/reports", { first: form.text("first"), last: form.text("last"), framework: form.text("framework") }),
          );
        }}
      >
        <Field label="First day (UTC)" name="first" type="date" initial={first} required />
        <Field label="Last day (UTC)" name="last" type="date" initial={last} required />
        <Field label="Framework" name="framework" options={FRAMEWORKS} initial={framework} />
        <button class="primary">Show</button>
      </form>
      <Card title="Report for an auditor">
        <div class="stack">
          <p class="muted">
            A report is a folder with evidence and proofs for each control, which an auditor can verify offline. This command
            writes it:
          </p>
          <Command>{shell`holdfast audit report --framework ${framework} --since ${period.from} --until ${period.to} --out report`}</Command>
          <EarlierReports />
        </div>
      </Card>
      <Summary {...period} />
    </AuditPage>
  );
}
