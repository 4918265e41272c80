// Which secrets exist in which environment. It reads no values; a promotion's plan compares those.
import { useEffect, useMemo, useState } from "preact/hooks";
import { changes } from "../../api/client";
import { mayWrite, VAULT_ENVIRONMENT } from "../../api/permissions";
import { useViewer } from "../../api/session";
import type { Secret } from "../../api/types";
import { DialogButton } from "../../components/Dialog";
import { Checkbox, Filter } from "../../components/Form";
import { Empty, Page } from "../../components/Layout";
import { Loaded, Problem } from "../../components/Problem";
import { VirtualTable, type Columns } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { count } from "../../lib/format";
import { href } from "../../lib/router";
import { PlanButton } from "../approvals/Promotion";
import { BatchDialog } from "./BatchDialog";
import { loadListing, matcher, type Listing } from "./listing";

interface Row {
  path: string;
  searchText: string;
  secrets: Map<string, Secret>;
}

interface Matrix {
  rows: Row[];
  listings: Map<string, Listing>;
}

function useMatrix(environments: string[]): Matrix | undefined {
  const [matrix, setMatrix] = useState<Matrix | undefined>(undefined);
  useEffect(() => {
    const [loading, rows, listings] = [new AbortController(), new Map<string, Row>(), new Map<string, Listing>()];
    const loads = environments.map((environment) => {
      let merged = 0;
      return loadListing(environment, false, loading.signal, (listing) => {
        for (const { secret } of listing.entries.slice(merged)) {
          const row = rows.get(secret.path) ?? { path: secret.path, searchText: secret.path.toLowerCase(), secrets: new Map() };
          rows.set(secret.path, row);
          row.secrets.set(environment, secret);
        }
        merged = listing.entries.length;
        listings.set(environment, listing);
      });
    });
    void Promise.all(loads).then(
      () =>
        loading.signal.aborted || setMatrix({ rows: [...rows.values()].sort((a, b) => (a.path < b.path ? -1 : 1)), listings }),
    );
    return () => loading.abort();
  }, [environments.join(), changes.use()]);
  return matrix;
}

function Cell({ environment, path, secret, listing }: { environment: string; path: string; secret?: Secret; listing?: Listing }) {
  const { lists } = useViewer();
  if (!secret) {
    if (listing?.state !== "complete") return <Badge>unknown</Badge>;
    return lists(environment, path) ? <Badge tone="warn">missing</Badge> : <Badge>not visible</Badge>;
  }
  return (
    <>
      <a
        href={href(`secrets/${environment}/${secret.path}`)}
        aria-label={`v${secret.newest_version} of ${secret.path} in ${environment}`}
      >
        v{secret.newest_version}
      </a>
      <small class="muted">
        <Time at={secret.updated_at} />
      </small>
    </>
  );
}

export function Compare() {
  const viewer = useViewer();
  const environments = viewer.environments
    .map(({ name }) => name)
    .filter((name) => name !== VAULT_ENVIRONMENT && viewer.may("list", name));
  const matrix = useMatrix(environments);
  const [search, setSearch] = useState("");
  const [onlyMissing, setOnlyMissing] = useState(false);
  const rows = useMemo(() => {
    const matches = matcher(search);
    return (
      matrix?.rows.filter((row) => matches(row.searchText) && !(onlyMissing && row.secrets.size === environments.length)) ?? []
    );
  }, [matrix, search, onlyMissing]);
  const columns: Columns<Row> = { Secret: ({ path }) => <span class="path">{path}</span> };
  for (const name of environments)
    columns[name] = (row) => (
      <Cell environment={name} path={row.path} secret={row.secrets.get(name)} listing={matrix?.listings.get(name)} />
    );
  return (
    <Page
      title="Compare environments"
      summary="Where each secret that you may list exists. To compare values without seeing them, request a promotion."
      actions={<PlanButton />}
      command="holdfast diff staging production"
    >
      {environments.map((name) => (
        <Problem key={name} error={matrix?.listings.get(name)?.error} />
      ))}
      <div class="card matrix">
        <header>
          <Filter label="Search paths" value={search} onInput={setSearch} />
          <Checkbox checked={onlyMissing} onChange={setOnlyMissing}>
            Only those missing somewhere
          </Checkbox>
          <span class="muted" role="status">
            {count(rows.length, "path")}
          </span>
          {matrix && environments.some((name) => mayWrite(viewer.may, name)) && (
            <DialogButton label="Edit several">
              <BatchDialog
                environments={environments}
                list={() =>
                  rows.map(({ path, secrets }) => [path, environments.map((name) => secrets.get(name)?.newest_version ?? 0)])
                }
              />
            </DialogButton>
          )}
        </header>
        <Loaded query={{ data: matrix }}>
          {() => (
            <VirtualTable
              label="Secrets by environment"
              rows={rows}
              rowKey={({ path }) => path}
              resetKey={`${search}${onlyMissing}`}
              columns={columns}
              empty={
                <Empty icon="columns" title="Nothing to compare">
                  Secrets with the same path in several environments share a row.
                </Empty>
              }
            />
          )}
        </Loaded>
      </div>
    </Page>
  );
}
