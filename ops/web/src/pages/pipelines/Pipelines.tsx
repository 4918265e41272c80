import { useViewer } from "../../api/session";
import type { Pipeline } from "../../api/types";
import { DialogButton } from "../../components/Dialog";
import { Card, Empty, Page } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, EnvironmentBadge, Tags } from "../../components/Text";
import { duration, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { DeleteButton } from "../access/Grants";
import { claimLines, folderNames, PipelineDialog } from "./PipelineDialog";
import { RunList } from "./RunList";

function Access({ environment, read_folders, write_folders, proxies, policies }: Pipeline) {
  const lists = { reads: folderNames(read_folders), writes: folderNames(write_folders), proxies, policies };
  return (
    <>
      <EnvironmentBadge name={environment} />
      {Object.entries(lists).map(
        ([label, items]) =>
          items.length > 0 && (
            <small key={label}>
              <span class="muted">{label}</span> {items.join(", ")}
            </small>
          ),
      )}
    </>
  );
}

function PipelineList() {
  const query = useQuery<{ pipelines: Pipeline[] }>("/pipelines");
  return (
    <Loaded query={query}>
      {({ pipelines }) => (
        <Table
          label="List of pipelines"
          rows={pipelines}
          rowKey={({ name }) => name}
          empty={
            <Empty
              icon="play"
              title="No pipelines yet"
              command="holdfast pipeline put NAME --issuer github --repository-id ID --bound-claim ref=refs/heads/main --prefix app/"
            >
              A pipeline says which CI jobs may open a run, and what a run may read and write.
            </Empty>
          }
          columns={{
            Pipeline: ({ name, issuer, paused }) => (
              <>
                <a href={href("pipelines", { pipeline: name })} aria-label={`Runs of ${name}`}>
                  {name}
                </a>
                <small class="muted">{issuer}</small>
                {paused && <Badge tone="warn">paused</Badge>}
              </>
            ),
            "Accepted jobs": ({ bound_claims, allow_pull_requests }) => (
              <>
                <Tags items={claimLines(bound_claims)} /> {allow_pull_requests && <Badge tone="warn">pull requests</Badge>}
              </>
            ),
            Access: (pipeline) => <Access {...pipeline} />,
            "Longest run": ({ ttl_ms, hold_ms }) => (
              <>
                {duration(ttl_ms)}
                {hold_ms > 0 && <small class="muted">held for {duration(hold_ms)} if it fails</small>}
              </>
            ),
            Actions: (pipeline) => (
              <>
                <DialogButton label="Edit" about={pipeline.name}>
                  <PipelineDialog saved={pipeline} />
                </DialogButton>
                <DeleteButton
                  collection="pipelines"
                  name={pipeline.name}
                  effect="Its running and held runs lose their access at once, and its jobs can open no more."
                />
              </>
            ),
          }}
        />
      )}
    </Loaded>
  );
}

export function Pipelines({ filters }: { filters: URLSearchParams }) {
  const [pipeline, isOpenOnly] = [filters.get("pipeline") ?? "", filters.has("open")];
  const add = (
    <DialogButton label="New pipeline" icon="plus" kind="primary">
      <PipelineDialog />
    </DialogButton>
  );
  const runs = `holdfast pipeline history list${pipeline && shell` ${pipeline}`}${isOpenOnly ? " --open" : ""}`;
  return (
    <Page
      title="Pipelines"
      summary="A CI job exchanges its identity token for secrets that it can use for one run."
      actions={useViewer().may("identities") && add}
      command={filters.size > 0 ? runs : `holdfast pipeline list; ${runs}`}
    >
      <Card title="Definitions">
        <Requires capability="identities">
          <PipelineList />
        </Requires>
      </Card>
      <Card title="Recent runs">
        <Requires capability="audit">
          <RunList pipeline={pipeline} isOpenOnly={isOpenOnly} before={filters.get("before") ?? ""} />
        </Requires>
      </Card>
    </Page>
  );
}
