// The filters are in the URL, so a report can be bookmarked and shared.
import { useViewer } from "../../api/session";
import { Field, formValues } from "../../components/Form";
import { Card, Empty, Notice, Tiles } from "../../components/Layout";
import { WithNames } from "../../components/Person";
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

/** The findings of one kind, the most severe first. */
function FindingGroup({ kind, findings, isOnly }: { kind: string; findings: Finding[]; isOnly: boolean }) {
  const severity = findings[0]?.severity ?? "";
  return (
    <details open={isOnly || severity === "critical"}>
      <summary>
        <Badge>{severity}</Badge> <strong>{kind}</strong>: {count(findings.length, "finding")}
      </summary>
      <Table
        label={`Findings: ${kind}`}
        rows={findings}
        empty={null}
        columns={{
          Severity: ({ severity }) => <Badge>{severity}</Badge>,
          "Finding, and the command that fixes it": ({ environment, subject, owner, detail, fix, needs }) => (
            <>
              {SECRET_KINDS.includes(kind) ? (
                <a href={href(`secrets/${environment}/${subject}`)}>{subject}</a>
              ) : (
                <strong>
                  <WithNames text={subject} />
                </strong>
              )}{" "}
              <EnvironmentBadge name={environment} />
              <small>
                <Message text={sentence(detail)} />
              </small>
              {owner && <small class="muted">Owned by {owner}</small>}
              <Command>{fix}</Command>
              {needs && <small class="muted">Also needs {needs}.</small>}
            </>
          ),
        }}
      />
    </details>
  );
}

function FindingList({ findings, omitted, checked, secrets_checked }: Report) {
  const kinds = [...new Set(findings.map(({ kind }) => kind))];
  return (
    <Card title="Findings">
      {kinds.map((kind) => (
        <FindingGroup
          key={kind}
          kind={kind}
          findings={findings.filter((finding) => finding.kind === kind)}
          isOnly={kinds.length === 1}
        />
      ))}
      {kinds.length === 0 && (
        <Empty
          icon={checked.length > 0 ? "check" : "lock"}
          title={checked.length > 0 ? "Nothing was found" : "Nothing could be checked"}
        />
      )}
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
            <FindingList {...data} />
          </>
        )}
      </Loaded>
    </PosturePage>
  );
}
