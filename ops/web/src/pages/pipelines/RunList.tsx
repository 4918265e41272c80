// The filters are in the URL, so a listing can be bookmarked and shared.
import type { PipelineRun } from "../../api/types";
import { Checkbox, Field, formValues } from "../../components/Form";
import { Empty } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, EnvironmentBadge, Time } from "../../components/Text";
import { shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, navigate, queryString } from "../../lib/router";

const PAGE_SIZE = 50;

interface Filters {
  pipeline: string;
  isOpenOnly: boolean;
}

const listing = ({ pipeline, isOpenOnly }: Filters, before?: number) => href("pipelines", { pipeline, open: isOpenOnly, before });

export function RunOutcome({ state, outcome }: PipelineRun) {
  return (
    <span class="tags">
      <Badge>{outcome || state}</Badge>
      {state === "held" && <Badge>held</Badge>}
    </span>
  );
}

/** The name is typed, because runs outlive their pipeline and an auditor may not list pipelines. */
function FilterForm(filters: Filters) {
  return (
    <form
      class="fields compact"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        navigate(listing({ ...filters, pipeline: formValues(event.currentTarget).text("pipeline") }));
      }}
    >
      <Field key={filters.pipeline} label="Pipeline" name="pipeline" initial={filters.pipeline} placeholder="All pipelines" />
      <button>Filter</button>
      <Checkbox checked={filters.isOpenOnly} onChange={(isOpenOnly) => navigate(listing({ ...filters, isOpenOnly }))}>
        Only running or held
      </Checkbox>
    </form>
  );
}

export function RunList({ before, ...filters }: Filters & { before: string }) {
  const { pipeline, isOpenOnly } = filters;
  const path = `/pipeline-runs${queryString({ pipeline, open_only: isOpenOnly, before, limit: PAGE_SIZE })}`;
  const query = useQuery<{ runs: PipelineRun[]; more: boolean }>(path);
  return (
    <div class="stack">
      <FilterForm {...filters} />
      <Loaded query={query}>
        {({ runs }) => (
          <Table
            label="Pipeline runs"
            rows={runs}
            rowKey={({ id }) => id}
            empty={
              <Empty
                icon="clock"
                title={isOpenOnly || before ? "No run matches" : "No runs yet"}
                command={shell`holdfast pipeline run ${pipeline || "NAME"} -- COMMAND`}
              >
                A CI job opens a run with this command.
              </Empty>
            }
            columns={{
              Run: (run) => (
                <>
                  <a href={href(`pipelines/runs/${run.id}`)}>
                    #{run.id}, {run.pipeline}
                  </a>{" "}
                  <EnvironmentBadge name={run.environment} />
                </>
              ),
              Outcome: (run) => <RunOutcome {...run} />,
              Repository: ({ repository, git_ref }) => (
                <>
                  {repository}
                  <small class="muted">{git_ref}</small>
                </>
              ),
              Commit: ({ commit }) => <code title={commit}>{commit.slice(0, 12)}</code>,
              Actor: ({ actor }) => actor,
              Started: ({ started_at }) => <Time at={started_at} />,
            }}
          />
        )}
      </Loaded>
      <div class="actions">
        {before && <a href={listing(filters)}>Newest runs</a>}
        {query.data?.more && <a href={listing(filters, query.data.runs.at(-1)?.id)}>Older runs</a>}
      </div>
    </div>
  );
}
