import { api, call, change, get } from "../api/client";
import { reloadViewer, useViewer } from "../api/session";
import { DialogButton, FormDialog } from "../components/Dialog";
import { Field, type FormValues } from "../components/Form";
import { HealthCard } from "../components/HealthCard";
import { Card, Facts, Page } from "../components/Layout";
import { Loaded, Requires } from "../components/Problem";
import { Table } from "../components/Table";
import { Badge, EnvironmentBadge } from "../components/Text";
import { duration, number } from "../lib/format";
import { useQuery } from "../lib/hooks";

interface Member {
  node_id: number;
  zone: string;
  client_address: string;
  voter: boolean;
  read_node: boolean;
  leader: boolean;
  lag?: number;
  silent_ms?: number;
  standby: boolean;
  lag_ms?: number;
  in_sync: boolean;
}

interface Status {
  cluster_id: string;
  node_id: number;
  leader_id: number;
  term: number;
  seq: number;
  version: string;
  members: Member[];
}

function TransferButton({ node_id }: Member) {
  const transfer = () => change("POST", "/cluster/leader", { node_id }).then(() => `Node ${node_id} is the leader.`);
  return (
    <DialogButton label="Make leader" about={`node ${node_id}`}>
      <FormDialog title={`Transfer leadership to node ${node_id}?`} submit="Transfer" onSubmit={transfer}>
        <p>Requests wait for a moment while the leader changes.</p>
      </FormDialog>
    </DialogButton>
  );
}

function Replication({ lag, lag_ms, silent_ms, standby, in_sync }: Member) {
  if (silent_ms) return <Badge tone="bad">{`silent for ${duration(silent_ms)}`}</Badge>;
  if (!standby) return lag === undefined ? <span class="muted">known to the leader</span> : <>{number(lag)} behind</>;
  if (lag_ms === undefined) return <Badge tone="bad">incomplete</Badge>;
  return in_sync ? <>in sync, {number(lag_ms)} ms behind</> : <Badge tone="bad">{`${duration(lag_ms)} behind`}</Badge>;
}

/** Only the leader knows which members are behind or silent. */
async function loadStatus(path: string): Promise<Status> {
  const status = await get<Status>(path);
  if ([0, status.node_id].includes(status.leader_id)) return status;
  const { members } = await call<Status>("GET", path, { node: status.leader_id }).catch(() => status);
  return { ...status, members };
}

function Members() {
  const query = useQuery("/cluster", loadStatus);
  return (
    <Card title="Members">
      <Loaded query={query}>
        {(status) => (
          <>
            <Facts
              items={{
                Cluster: <code>{status.cluster_id}</code>,
                Version: status.version,
                "Raft term": number(status.term),
                "Audit records": number(status.seq),
              }}
            />
            <Table
              label="Nodes"
              rows={status.members}
              empty={null}
              columns={{
                Node: ({ node_id }) => (
                  <>
                    <strong>Node {node_id}</strong> {node_id === status.node_id && <span class="muted">(this one)</span>}
                  </>
                ),
                Role: ({ leader, voter, read_node, standby }) => (
                  <Badge>{leader ? "leader" : voter ? "voter" : read_node ? "read node" : standby ? "standby" : "learner"}</Badge>
                ),
                Zone: ({ zone }) => zone,
                Address: ({ client_address }) => <code>{client_address}</code>,
                Replication: (member) => <Replication {...member} />,
                Actions: (member) => member.voter && !member.leader && <TransferButton {...member} />,
              }}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

async function createEnvironment(form: FormValues) {
  await change("POST", "/environments", { name: form.text("name"), description: form.text("description") });
  await reloadViewer();
  return `Created ${form.text("name")}.`;
}

function DeleteEnvironmentButton({ name }: { name: string }) {
  async function submit() {
    await change("DELETE", api`/environments/${name}`);
    await reloadViewer();
    return `Deleted ${name}.`;
  }
  return (
    <DialogButton label="Delete" about={name}>
      <FormDialog title={`Delete ${name}?`} submit="Delete" isDangerous onSubmit={submit}>
        <p>Only an empty environment can be deleted. Its keys are deleted with it, and its audit records remain.</p>
      </FormDialog>
    </DialogButton>
  );
}

function Environments() {
  const { environments, may } = useViewer();
  const add = (
    <DialogButton label="New environment" icon="plus">
      <FormDialog title="New environment" submit="Create" onSubmit={createEnvironment}>
        <Field label="Name" name="name" required hint="Each environment has its own keys." />
        <Field label="Description" name="description" />
      </FormDialog>
    </DialogButton>
  );
  return (
    <Card title="Environments" actions={may("environments") && add}>
      <Table
        label="List of environments"
        isNarrow
        rows={environments}
        empty={null}
        columns={{
          Name: ({ name, description }) => (
            <>
              <EnvironmentBadge name={name} />
              <small class="muted">{description}</small>
            </>
          ),
          Key: ({ key_version }) => `v${key_version}`,
          "Promotion approvals": ({ approvals }) => approvals,
          "Emergency approvals": ({ emergency_approvals }) => emergency_approvals,
          Actions: ({ name }) => may("environments") && name !== "vault" && <DeleteEnvironmentButton name={name} />,
        }}
      />
    </Card>
  );
}

export function Cluster() {
  return (
    <Page title="Cluster" command="holdfast cluster status">
      <Requires capability="cluster">
        <Members />
      </Requires>
      <div class="two-columns">
        <Environments />
        <HealthCard />
      </div>
    </Page>
  );
}
