import { api, change } from "../api/client";
import { useViewer } from "../api/session";
import { ActionButton, DialogButton, FormDialog } from "../components/Dialog";
import { EnvironmentSwitch, useEnvironment } from "../components/Environments";
import { Card, Empty, Notice, Page } from "../components/Layout";
import { Person } from "../components/Person";
import { Loaded, Requires } from "../components/Problem";
import { Table } from "../components/Table";
import { Badge, Time } from "../components/Text";
import { shell } from "../lib/format";
import { useQuery } from "../lib/hooks";

interface Lease {
  environment: string;
  name: string;
  connection: string;
  username: string;
  principal: string;
  state: string;
  expires_at?: string;
  last_failure: string;
}

function Actions({ environment, name, username, state, principal }: Lease) {
  const viewer = useViewer();
  const may = (capability: string) =>
    principal === viewer.token.principal || viewer.may(capability, environment, `creds/${name.split("/")[0]}`);
  const send = (verb: string) => change<Lease>("POST", api`/environments/${environment}/leases/${verb}`, { lease: name });
  return (
    <>
      {state === "active" && may("update") && (
        <ActionButton label="Renew" about={name} run={() => send("renew").then(() => `Renewed ${name}.`)} />
      )}
      {may("delete") && (
        <DialogButton label="Revoke" about={name}>
          <FormDialog
            title={`Revoke ${name}?`}
            submit="Revoke"
            environment={environment}
            isDangerous
            onSubmit={() => send("revoke").then(() => `Revoked ${name}.`)}
          >
            <p>The database user {username} and its sessions are removed within moments.</p>
          </FormDialog>
        </DialogButton>
      )}
    </>
  );
}

function LeaseList({ environment }: { environment: string }) {
  const query = useQuery<{ leases: Lease[]; next_cursor: string }>(api`/environments/${environment}/leases`);
  const empty = (
    <Empty icon="clock" title="No leases" command={shell`holdfast creds create orders-db -e ${environment}`}>
      A lease is a temporary database user. Holdfast creates it on request and removes it when it expires.
    </Empty>
  );
  return (
    <Loaded query={query}>
      {({ leases, next_cursor }) => (
        <Card title="Dynamic credentials">
          {next_cursor && (
            <Notice tone="warn" title={`Only the first ${leases.length} leases are shown. holdfast lease list shows all.`} />
          )}
          <Table
            label="Leases"
            rows={leases}
            rowKey={({ name }) => name}
            empty={empty}
            columns={{
              Lease: ({ name }) => <span class="path">{name}</span>,
              "Held by": ({ principal }) => <Person principal={principal} />,
              "Database user": ({ username, connection }) => (
                <>
                  <code>{username}</code>
                  <small class="muted">in {connection}</small>
                </>
              ),
              State: ({ state, last_failure }) => (
                <>
                  <Badge>{state}</Badge>
                  <small>{last_failure}</small>
                </>
              ),
              Expires: ({ expires_at }) => <Time at={expires_at} />,
              Actions: (lease) => <Actions {...lease} />,
            }}
          />
        </Card>
      )}
    </Loaded>
  );
}

export function Leases({ named }: { named?: string }) {
  const environment = useEnvironment(named);
  return (
    <Page title="Leases" environment={environment} command={shell`holdfast lease list -e ${environment}`}>
      <EnvironmentSwitch page="leases" current={environment} />
      <Requires capability="list" environment={environment}>
        <LeaseList environment={environment} />
      </Requires>
    </Page>
  );
}
