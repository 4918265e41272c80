import { useEffect, useState } from "preact/hooks";
import { api, change, get } from "../../api/client";
import { useViewer } from "../../api/session";
import type { PipelineRun } from "../../api/types";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Card, Facts, Notice, Page } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Countdown, EnvironmentBadge, Time } from "../../components/Text";
import { shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { RunOutcome } from "./RunList";
import { RunRecords } from "./RunRecords";

const POLL_MS = 10_000;

function EndButton({ id, state, environment }: PipelineRun) {
  const label = state === "held" ? "End the hold" : "End the run";
  async function submit() {
    // `no_hold` also covers a job that fails while the dialog is open.
    await change("POST", api`/pipeline-runs/${id}/end`, { outcome: "cancelled", no_hold: true });
    return `Revoked the access of run ${id}.`;
  }
  return (
    <DialogButton label={label} kind="danger">
      <FormDialog
        title={`Revoke the access of run ${id}?`}
        submit={label}
        environment={environment}
        isDangerous
        onSubmit={submit}
      >
        <p>
          Its token and leases are revoked at once.{" "}
          {state === "running" && "The run is recorded as cancelled, but the job is not stopped. "}
          Values that it has read stay valid until you rotate them.
        </p>
      </FormDialog>
    </DialogButton>
  );
}

function Summary(run: PipelineRun) {
  return (
    <Card title="Run" actions={useViewer().may("identities") && run.state !== "ended" && <EndButton {...run} />}>
      <Facts
        items={{
          Outcome: <RunOutcome {...run} />,
          Pipeline: <a href={href("pipelines", { pipeline: run.pipeline })}>{run.pipeline}</a>,
          Environment: <EnvironmentBadge name={run.environment} />,
          Repository: run.repository,
          Ref: run.git_ref,
          Commit: run.commit && <code>{run.commit}</code>,
          Actor: run.actor,
          "CI run": run.ci_run,
          Attempt: run.attempt,
          "CI job": run.ci_job,
          Started: <Time at={run.started_at} />,
          "Expires at the latest": run.state === "running" && <Time at={run.expires_at} />,
          Ended: run.ended_at && <Time at={run.ended_at} />,
          "Access revoked": run.revoked_at && <Time at={run.revoked_at} />,
          "Token accessor": <code>{run.accessor}</code>,
        }}
      />
    </Card>
  );
}

function Deployments({ deployments }: PipelineRun) {
  return (
    <Card title="Deployments">
      <Table
        label="List of deployments"
        rows={deployments}
        empty={<p class="muted">The job has reported none.</p>}
        columns={{
          "Audit record": ({ record }) => record,
          "Result, as the job reported it": ({ result }) => <Badge>{result}</Badge>,
        }}
      />
    </Card>
  );
}

function Run({ id, from, onLoad }: { id: string; from: string; onLoad: (run?: PipelineRun) => void }) {
  const [pollMs, setPollMs] = useState(POLL_MS);
  const query = useQuery<PipelineRun>(api`/pipeline-runs/${id}`, get, pollMs);
  useEffect(() => {
    onLoad(query.data);
    // Every request is an audit record, and a repeated denial raises an alert.
    if (query.data || query.error) setPollMs(query.error || query.data?.state === "ended" ? 0 : POLL_MS);
  }, [query.data, query.error]);
  return (
    <Loaded query={query}>
      {(run) => (
        <>
          {run.state === "held" && run.hold_ends_at && (
            <Notice tone="warn" title="This run has failed, and is held for debugging">
              <p aria-live="off">
                Its token can read secrets for <Countdown until={run.hold_ends_at} /> more.
              </p>
            </Notice>
          )}
          <Summary {...run} />
          <Deployments {...run} />
          <RunRecords run={run} from={from} pollMs={pollMs} />
        </>
      )}
    </Loaded>
  );
}

export function RunPage({ id, from }: { id: string; from: string }) {
  const [run, setRun] = useState<PipelineRun | undefined>(undefined);
  return (
    <Page
      title={`Pipeline run ${id}`}
      environment={run?.environment}
      crumbs={[["Pipelines", "#/pipelines"]]}
      command={shell`holdfast pipeline history get ${id}`}
    >
      <Requires capability="audit">
        <Run id={id} from={from} onLoad={setRun} />
      </Requires>
    </Page>
  );
}
