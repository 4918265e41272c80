import { api, change } from "../../api/client";
import { ActionButton } from "../../components/Dialog";
import { Card, Empty, Facts, Notice, Page } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded, Requires } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, EnvironmentBadge, Tags, Time } from "../../components/Text";
import { count, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import type { Counts } from "./Findings";

interface Measurement {
  findings: Counts;
  health: Record<string, string>;
  metrics: Record<string, number>;
}
export interface Cycle {
  id: number;
  phase: string;
  dry_run: boolean;
  scheduled: boolean;
  started_by: string;
  phases: { phase: string; record: number; at?: string }[];
  before: Measurement;
  after?: Measurement;
  tasks: { action: string; environment: string; subject: string; state: string; note: string }[];
  task_counts: Record<string, number>;
  omitted_tasks: number;
  kept: string[];
  dropped: string[];
  escalation: string;
}

const PHASES = ["plan", "do", "check", "act"];

export const totalOf = ({ findings }: Measurement): number => findings.critical + findings.warning + findings.note;

function NextSteps({ id, phase, dry_run, scheduled, task_counts: { planned = 0, pending = 0 } }: Cycle) {
  const run = (next: string) => change<Cycle>("POST", api`/pdca/cycles/${id}/${next}`);
  async function advance() {
    if (phase === "plan") await run("do");
    const left = (await run("check")).task_counts.pending ?? 0;
    if (left > 0) return `${count(left, "task")} still pending. Check again in a moment.`;
    return run("act").then(() => "The cycle is complete.");
  }
  if (phase === "act" || scheduled) return null;
  const first = dry_run ? "Finish the dry run" : `Carry out ${count(planned, "task")}`;
  return (
    <>
      {phase === "check" && pending > 0 && (
        <ActionButton label="Finish without waiting" run={() => run("act").then(() => "The cycle is complete.")} />
      )}
      <ActionButton label={phase === "plan" ? first : "Check again"} kind="primary" run={advance} />
    </>
  );
}

function Measurements({ before, after }: Cycle) {
  const rowsOf = (measurement?: Measurement): Record<string, number | string> => ({
    ...Object.fromEntries(
      Object.entries(measurement?.findings.by_kind ?? {}).map(([kind, amount]) => [`findings: ${kind}`, amount]),
    ),
    ...Object.fromEntries(Object.entries(measurement?.health ?? {}).map(([name, status]) => [`health: ${name}`, status])),
    ...Object.fromEntries(Object.entries(measurement?.metrics ?? {}).map(([name, value]) => [name.replaceAll("_", " "), value])),
  });
  const [first, second] = [rowsOf(before), rowsOf(after)];
  const text = (rows: typeof first, name: string) => String(rows[name] ?? (name.startsWith("health") ? "pass" : 0));
  return (
    <Card title="Measurements">
      <Table
        label="Measurements before and after"
        isNarrow
        rows={Object.keys({ ...first, ...second })}
        empty={null}
        columns={{
          Measure: (name) => name,
          Before: (name) => text(first, name),
          After: (name) =>
            after &&
            (text(first, name) === text(second, name) ? <span class="muted">same</span> : <strong>{text(second, name)}</strong>),
        }}
      />
    </Card>
  );
}

function Tasks({ tasks, omitted_tasks }: Cycle) {
  return (
    <Card title="Tasks">
      <Table
        label="List of tasks"
        rows={tasks}
        empty={<Empty icon="check" title="There is nothing that a cycle could fix" />}
        columns={{
          Task: ({ action, environment, subject }) => (
            <>
              <strong>{action}</strong>
              <small>
                <EnvironmentBadge name={environment} /> {subject || <span class="muted">you may not see its subject</span>}
              </small>
            </>
          ),
          State: ({ state, note }) => (
            <>
              <Badge>{state}</Badge>
              <small>{note}</small>
            </>
          ),
        }}
      />
      {omitted_tasks > 0 && <p class="muted footnote">{count(omitted_tasks, "more is", "more are")} left for later cycles.</p>}
    </Card>
  );
}

function Contents({ id }: { id: string }) {
  const query = useQuery<Cycle>(api`/pdca/cycles/${id}`);
  return (
    <Loaded query={query}>
      {(cycle) => (
        <>
          <Card title={cycle.dry_run ? "A dry run: it changes nothing" : "Phases"} actions={<NextSteps {...cycle} />}>
            <div class="stack">
              <ol class="steps">
                {PHASES.map((phase, index) => (
                  <li
                    key={phase}
                    class={index <= PHASES.indexOf(cycle.phase) ? "reached" : ""}
                    aria-current={phase === cycle.phase ? "step" : undefined}
                  >
                    {phase}
                  </li>
                ))}
              </ol>
              <Facts
                items={{
                  Started: <Time at={cycle.phases[0]?.at} />,
                  By: cycle.scheduled ? "the schedule" : <Person principal={cycle.started_by} />,
                  "Audit records": cycle.phases.map(({ record }) => record).join(", "),
                  "Kept as standing rules": cycle.kept.length > 0 && <Tags items={cycle.kept} />,
                  "Dropped standing rules": cycle.dropped.length > 0 && <Tags items={cycle.dropped} />,
                }}
              />
            </div>
          </Card>
          {cycle.escalation && (
            <Notice tone="warn" title="Escalated as an alert">
              <p>{cycle.escalation}</p>
            </Notice>
          )}
          <div class="two-columns">
            <Tasks {...cycle} />
            <Measurements {...cycle} />
          </div>
        </>
      )}
    </Loaded>
  );
}

export function CyclePage({ id }: { id: string }) {
  return (
    <Page
      title={`PDCA cycle ${id}`}
      crumbs={[
        ["Posture", "#/posture"],
        ["PDCA cycles", "#/posture/pdca"],
      ]}
      command={shell`holdfast remediation get ${id}`}
    >
      <Requires capability="governance">
        <Contents id={id} />
      </Requires>
    </Page>
  );
}
