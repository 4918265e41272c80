// The filters are in the URL, so a report can be bookmarked and shared.
import { useViewer } from "../../api/session";
import { Field, formValues } from "../../components/Form";
import { Card, Empty, Notice, Tiles } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Command, EnvironmentBadge, Message } from "../../components/Text";
import { count, sentence, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, navigate, queryString } from "../../lib/router";
import { PosturePage } from "./PosturePage";

export interface Counts {
  critical: number;
  warning: number;
  note: number;
  by_kind: Record<string, number>;
}
interface Finding {
  kind: string;
  severity: string;
  environment: string;
  subject: string;
  owner: string;
  detail: string;
  fix: string;
  needs: string;
}
interface Report {
  findings: Finding[];
  counts: Counts;
  omitted: number;
  checked: string[];
  not_checked: string[];
  secrets_checked: number;
}

const SECRET_KINDS = ["exposed", "rotation-stuck", "overdue", "expiring", "rule-violation", "reused", "no-rotation", "unused"];
const FLAGS = { environment: "-e", owner: "--owner", kinds: "--kind" };
type Filters = Record<keyof typeof FLAGS, string>;

function FilterForm({ filters, kinds }: { filters: Filters; kinds: string[] }) {
  const environments = useViewer().environments.map(({ name }) => name);
  return (
    <form
      class="card search"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        const form = formValues(event.currentTarget);
        navigate(href("posture", Object.fromEntries(Object.keys(FLAGS).map((name) => [name, form.text(name)]))));
      }}
    >
      <Field label="Environment" name="environment" options={["", ...environments]} initial={filters.environment} />
      <Field label="Kind" name="kinds" options={[...new Set(["", filters.kinds, ...kinds])]} initial={filters.kinds} />
      <Field label="Owner" name="owner" initial={filters.owner} />
      <button class="primary">Filter</button>
    </form>
  );
}

function FindingTable({ findings, omitted, checked, secrets_checked }: Report) {
  return (
    <Card title="Findings">
      <Table
        label="List of findings"
        rows={findings}
        empty={
          <Empty
            icon={checked.length > 0 ? "check" : "lock"}
            title={checked.length > 0 ? "Nothing was found" : "Nothing could be checked"}
          />
        }
        columns={{
          Severity: ({ severity }) => <Badge>{severity}</Badge>,
          "Finding, and the command that fixes it": ({ kind, environment, subject, owner, detail, fix, needs }) => (
            <>
              {SECRET_KINDS.includes(kind) ? (
                <a href={href(`secrets/${environment}/${subject}`)}>{subject}</a>
              ) : (
                <strong>{subject}</strong>
              )}{" "}
              <EnvironmentBadge name={environment} />
              <small>
                <Message text={sentence(detail)} />
              </small>
              <small class="muted">
                {kind}
                {owner && `, owned by ${owner}`}
              </small>
              <Command>{fix}</Command>
              {needs && <small class="muted">Also needs {needs}.</small>}
            </>
          ),
        }}
      />
      <p class="muted footnote">
        {omitted > 0 && `${count(omitted, "less severe finding")} not listed. `}
        Checked {count(secrets_checked, "secret")}. The report covers: {checked.join(", ") || "nothing"}.
      </p>
    </Card>
  );
}

export function Findings({ query }: { query: URLSearchParams }) {
  const filters = Object.fromEntries(Object.keys(FLAGS).map((name) => [name, query.get(name) ?? ""])) as Filters;
  const report = useQuery<Report>(`/posture${queryString(filters)}`);
  const flags = Object.entries(FLAGS).map(([name, flag]) => (query.get(name) ? shell` ${flag} ${query.get(name) ?? ""}` : ""));
  return (
    <PosturePage tab="findings" command={`holdfast posture${flags.join("")}`}>
      {report.data && (
        <Tiles
          items={{ Critical: report.data.counts.critical, Warnings: report.data.counts.warning, Notes: report.data.counts.note }}
        />
      )}
      <FilterForm key={queryString(filters)} filters={filters} kinds={Object.keys(report.data?.counts.by_kind ?? {})} />
      <Loaded query={report}>
        {(data) => (
          <>
            {data.not_checked.length > 0 && (
              <Notice tone="plain" title="Not checked">
                {data.not_checked.map((text) => (
                  <p key={text}>
                    <Message text={text} />
                  </p>
                ))}
              </Notice>
            )}
            <FindingTable {...data} />
          </>
        )}
      </Loaded>
    </PosturePage>
  );
}
