import { api } from "../../api/client";
import { useViewer } from "../../api/session";
import { DialogButton } from "../../components/Dialog";
import { EnvironmentSwitch, useEnvironment } from "../../components/Environments";
import { Card, Page } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { count, shell } from "../../lib/format";
import { usePolled } from "../../lib/hooks";
import { CopyTable } from "./CopyTable";
import { RouteDialog } from "./RouteDialog";
import { pollMsOf, RouteTable } from "./RouteTable";
import { StoreDialog } from "./StoreDialog";
import { StoreTable } from "./StoreTable";
import type { RouteStatus, Store } from "./types";

function Problems({ environment, routes }: { environment: string; routes: RouteStatus[] }) {
  const problems = routes.flatMap((status) => status.problems);
  const total = routes.flatMap(({ stores }) => stores).reduce((sum, { drifted, failed }) => sum + drifted + failed, 0);
  if (problems.length === 0) return null;
  return (
    <Card title="Drift and failures">
      <CopyTable label="Secrets that are not in sync" environment={environment} copies={problems} />
      {total > problems.length && (
        <p class="muted footnote">And {count(total - problems.length, "other")}: open their route to see all.</p>
      )}
    </Card>
  );
}

function Contents({ environment }: { environment: string }) {
  const status = usePolled<{ routes: RouteStatus[] }>(api`/environments/${environment}/route-status`, ({ routes }) =>
    pollMsOf(routes),
  );
  const stores = usePolled<{ stores: Store[] }>(api`/environments/${environment}/stores`, () => 10_000);
  const names = stores.data?.stores.map(({ name }) => name) ?? [];
  const addRoute = (
    <DialogButton label="New route" icon="plus">
      <RouteDialog environment={environment} stores={names} />
    </DialogButton>
  );
  return (
    <>
      <Problems environment={environment} routes={status.data?.routes ?? []} />
      {names.length > 0 && (
        <Card title="Routes" actions={addRoute}>
          <Loaded query={status}>
            {({ routes }) => <RouteTable environment={environment} routes={routes} store={names[0] ?? ""} />}
          </Loaded>
        </Card>
      )}
      <Card title="External stores">
        <Loaded query={stores}>{(data) => <StoreTable environment={environment} stores={data.stores} />}</Loaded>
      </Card>
    </>
  );
}

export function Stores({ named }: { named?: string }) {
  const environment = useEnvironment(named);
  const add = (
    <DialogButton label="New store" icon="plus" kind="primary">
      <StoreDialog environment={environment} />
    </DialogButton>
  );
  return (
    <Page
      title="Stores"
      summary="Routes keep secrets in sync with Vault, AWS, Azure and Google. No read or write here waits for a store."
      environment={environment}
      actions={useViewer().may("governance", environment) && add}
      command={shell`holdfast route status -e ${environment}`}
    >
      <EnvironmentSwitch page="stores" current={environment} />
      <Requires capability="governance" environment={environment}>
        <Contents environment={environment} />
      </Requires>
    </Page>
  );
}
