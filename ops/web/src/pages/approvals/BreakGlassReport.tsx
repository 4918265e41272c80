import { api, getAsSelf } from "../../api/client";
import { Card } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Command, EnvironmentBadge, Time } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { download } from "../../lib/values";

interface Action {
  record: number;
  at?: string;
  operation: string;
  environment: string;
  subject: string;
  outcome: string;
  count: number;
  undo_command: string;
  undo_note: string;
}

interface Report {
  exposures: {
    environment: string;
    path: string;
    version: number;
    reads: number;
    state: string;
    detail: string;
    command: string;
  }[];
  changes: Action[];
  other_actions: Action[];
  omitted: number;
}

function Actions({ title, actions, none }: { title: string; actions: Action[]; none: string }) {
  return (
    <Card title={title}>
      <Table
        label={`List: ${title}`}
        rows={actions}
        empty={<p class="muted">{none}</p>}
        columns={{
          When: ({ at }) => <Time at={at} />,
          Operation: ({ operation, count }) => (
            <>
              <code>{operation}</code>
              {count > 1 && ` (${count} times)`}
            </>
          ),
          Subject: ({ environment, subject, undo_command, undo_note }) => (
            <>
              <EnvironmentBadge name={environment} /> {subject}
              <small class="muted">{undo_note}</small>
              {undo_command && <Command>{undo_command}</Command>}
            </>
          ),
          Outcome: ({ outcome }) => <Badge>{outcome}</Badge>,
        }}
      />
    </Card>
  );
}

export function BreakGlassReport({ id, pollMs }: { id: number; pollMs: number }) {
  const query = useQuery<Report>(api`/break-glass/requests/${id}/report`, getAsSelf, pollMs);
  return (
    <Loaded query={query}>
      {(report) => (
        <>
          <Card
            title="Exposed secrets"
            actions={
              <button type="button" onClick={() => download(`break-glass-${id}.json`, JSON.stringify(report, null, 2))}>
                Download the report
              </button>
            }
          >
            <Table
              label="Exposures"
              rows={report.exposures}
              empty={<p class="muted">No secret was read.</p>}
              columns={{
                Secret: ({ environment, path, version }) => (
                  <>
                    <EnvironmentBadge name={environment} />{" "}
                    <a class="path" href={href(`secrets/${environment}/${path}`)}>
                      {path}
                    </a>{" "}
                    v{version}
                  </>
                ),
                Reads: ({ reads }) => reads,
                "Clean-up": ({ state, detail, command }) => (
                  <>
                    <Badge>{state}</Badge>
                    <small class="muted">{detail}</small>
                    {command && <Command>{command}</Command>}
                  </>
                ),
              }}
            />
          </Card>
          <Actions title="Changes" actions={report.changes} none="Nothing was changed." />
          <Actions title="Other requests" actions={report.other_actions} none="There were none." />
          {report.omitted > 0 && <p class="notice warn">The audit log has {report.omitted} more.</p>}
        </>
      )}
    </Loaded>
  );
}
