import type { ComponentChildren } from "preact";
import { listProxies, mayCreateProxy, maySeeProxies, policyPath } from "../../api/proxies";
import { useViewer } from "../../api/session";
import { DialogButton } from "../../components/Dialog";
import { EnvironmentSwitch, useEnvironment } from "../../components/Environments";
import { Card, Empty, Page } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { ProxyDialog } from "./ProxyDialog";
import { ProxyTable } from "./ProxyTable";

interface Props {
  environment: string;
  name?: string;
  children: ComponentChildren;
}

/** Several capabilities show proxies. A user who has none is told about `use`, which is the least. */
export function RequiresProxies({ environment, name, children }: Props) {
  const isAllowed = maySeeProxies(useViewer(), environment, name);
  return (
    <Requires capability="use" environment={environment} path={policyPath(name ?? "NAME")} isAllowed={isAllowed}>
      {children}
    </Requires>
  );
}

function ProxyList({ environment }: { environment: string }) {
  const viewer = useViewer();
  const query = useQuery(environment, listProxies);
  const put = shell`holdfast proxy put NAME -e ${environment} --secret PATH --url https://HOST --allow 'GET /*'`;
  const empty = mayCreateProxy(viewer, environment) ? (
    <Empty icon="send" title="No proxies yet" command={put}>
      A proxy names a secret, one HTTPS server, and the requests that callers may send there with it.
    </Empty>
  ) : (
    <Empty icon="send" title="No proxies to show">
      Those that you may use appear here. An administrator can create one for a key that you need.
    </Empty>
  );
  return (
    <Card title={`Proxies in ${environment}`}>
      <Loaded query={query}>{(proxies) => <ProxyTable proxies={proxies} empty={empty} />}</Loaded>
    </Card>
  );
}

export function Proxies({ named }: { named?: string }) {
  const viewer = useViewer();
  const environment = useEnvironment(named ?? viewer.environments.find(({ name }) => maySeeProxies(viewer, name))?.name);
  const add = (
    <DialogButton label="New proxy" icon="plus" kind="primary">
      <ProxyDialog environment={environment} />
    </DialogButton>
  );
  return (
    <Page
      title="Proxies"
      summary="A node adds a key to a program's HTTPS requests. The program never sees the key, and every use is recorded."
      environment={environment}
      actions={mayCreateProxy(viewer, environment) && add}
      command={shell`holdfast proxy list -e ${environment}`}
    >
      <EnvironmentSwitch page="proxies" current={environment} />
      <RequiresProxies environment={environment}>
        <ProxyList environment={environment} />
      </RequiresProxies>
    </Page>
  );
}
