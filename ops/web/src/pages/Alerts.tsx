import { useState } from "preact/hooks";
import { api, change, get } from "../api/client";
import type { Alert } from "../api/alerts";
import { ActionButton, DialogButton, FormDialog } from "../components/Dialog";
import { Choice, Field, type FormValues } from "../components/Form";
import { Card, Empty, Page } from "../components/Layout";
import { Person } from "../components/Person";
import { Loaded, Requires } from "../components/Problem";
import { Table } from "../components/Table";
import { Badge, Message, Time } from "../components/Text";
import { useQuery } from "../lib/hooks";
import { DeleteButton } from "./access/Grants";
import { ReviewedIncidents } from "./approvals/ReviewedIncidents";

interface Sink {
  name: string;
  kind: string;
  place: string;
  least: string;
  delivered: number;
  waiting: number;
  failures: number;
  last_error: string;
}

function AlertList() {
  const [shown, setShown] = useState<"Open" | "All">("Open");
  const query = useQuery<{ alerts: Alert[] }>(`/alerts?limit=1000&open_only=${shown === "Open"}`);
  const acknowledge = (id: number) => change("POST", api`/alerts/${id}/acknowledge`).then(() => "Acknowledged.");
  return (
    <Card title={`${shown} alerts`} actions={<Choice label="Show" options={["Open", "All"]} value={shown} onChange={setShown} />}>
      <Loaded query={query}>
        {({ alerts }) => (
          <>
            <ReviewedIncidents alerts={alerts} />
            <Table
              label="Alerts"
              rows={alerts.toReversed()}
              rowKey={({ id }) => id}
              empty={
                <Empty icon="check" title="No alerts">
                  Lockouts, failed rotations, break-glass requests and policy violations appear here.
                </Empty>
              }
              columns={{
                Severity: ({ severity }) => <Badge>{severity}</Badge>,
                Alert: ({ text, kind, count }) => (
                  <>
                    <Message text={text} />
                    <small class="muted">
                      {kind}
                      {count > 1 && `, ${count} times`}
                    </small>
                  </>
                ),
                Last: ({ last_at }) => <Time at={last_at} />,
                Actions: ({ id, acknowledged_by, acknowledged_by_name }) =>
                  acknowledged_by ? (
                    <span class="muted">
                      acknowledged by <Person principal={acknowledged_by} name={acknowledged_by_name} />
                    </span>
                  ) : (
                    <ActionButton label="Acknowledge" about={`alert ${id}`} run={() => acknowledge(id)} />
                  ),
              }}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

function SinkDialog() {
  const [kind, setKind] = useState("slack");
  async function submit(form: FormValues) {
    const name = form.text("name");
    if ((await get<{ sinks: Sink[] }>("/alert-sinks")).sinks.some((sink) => sink.name === name))
      throw new Error(`${name} already exists. Choose another name.`);
    const target = { url: form.text("url"), secret: form.raw("secret") || undefined };
    await change("PUT", api`/alert-sinks/${name}`, { least: form.text("least"), [kind]: target });
    return `Added the destination ${name}.`;
  }
  return (
    <FormDialog title="New destination" submit="Add" onSubmit={submit}>
      <div class="fields">
        <Field label="Name" name="name" required />
        <Field label="Kind" name="kind" options={["slack", "teams", "webhook"]} onChoice={setKind} />
        <Field label="From severity" name="least" options={["note", "warning", "critical"]} initial="warning" />
      </div>
      <Field label="URL" name="url" required hint="For email and PagerDuty, use holdfast alert sink put." />
      {kind === "webhook" && (
        <Field label="Signing secret" name="secret" type="password" autoComplete="new-password" hint="Empty means unsigned." />
      )}
    </FormDialog>
  );
}

function Sinks() {
  const query = useQuery<{ sinks: Sink[] }>("/alert-sinks");
  return (
    <Card
      title="Destinations"
      actions={
        <>
          <ActionButton label="Send a test alert" run={() => change("POST", "/alerts/test").then(() => "Raised a test alert.")} />
          <DialogButton label="New destination" icon="plus">
            <SinkDialog />
          </DialogButton>
        </>
      }
    >
      <Loaded query={query}>
        {({ sinks }) => (
          <Table
            label="Alert sinks"
            rows={sinks}
            empty={
              <Empty icon="bell" title="Nobody is notified">
                Add a destination (sink) to have alerts delivered.
              </Empty>
            }
            columns={{
              Sink: ({ name, kind }) => (
                <>
                  <strong>{name}</strong>
                  <small class="muted">{kind}</small>
                </>
              ),
              Address: ({ place }) => place,
              "From severity": ({ least }) => least,
              Delivered: ({ delivered }) => delivered,
              Queue: ({ waiting, failures, last_error }) => (
                <>
                  {waiting}{" "}
                  {failures > 0 && (
                    <>
                      <Badge>failed</Badge>
                      <small>{last_error}</small>
                    </>
                  )}
                </>
              ),
              Actions: ({ name }) => <DeleteButton collection="alert-sinks" name={name} effect="It gets no more alerts." />,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function Alerts() {
  return (
    <Page title="Alerts" command="holdfast alert list">
      <Requires capability="alerts">
        <AlertList />
        <Sinks />
      </Requires>
    </Page>
  );
}
