import { useState } from "preact/hooks";
import { api, change } from "../../api/client";
import { useViewer } from "../../api/session";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Field, type FormValues } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { EnvironmentBadge, Time } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";

interface Canary {
  environment: string;
  path: string;
  created_by: string;
  created_at?: string;
}

const pathOf = (environment: string, path: string) => api`/environments/${environment}/canaries/${path}`;

function AddDialog() {
  const environments = useViewer().environments.map(({ name }) => name);
  const [environment, setEnvironment] = useState(environments[0] ?? "");
  const submit = (form: FormValues) =>
    change("PUT", pathOf(environment, form.text("path"))).then(() => `${form.text("path")} is a canary.`);
  return (
    <FormDialog title="New canary" submit="Add" environment={environment} onSubmit={submit}>
      <Field label="Environment" name="environment" options={environments} onChoice={setEnvironment} />
      <Field
        label="Path"
        name="path"
        required
        hint="An existing secret that looks valuable, and that no program reads, also not as part of a folder."
      />
    </FormDialog>
  );
}

function RemoveDialog({ environment, path }: Canary) {
  const submit = () => change("DELETE", pathOf(environment, path)).then(() => `${path} is an ordinary secret again.`);
  return (
    <FormDialog title={`Remove the canary ${path}?`} submit="Remove" environment={environment} onSubmit={submit}>
      <p>The secret stays, and reading it no longer raises an alert.</p>
    </FormDialog>
  );
}

export function Canaries() {
  const query = useQuery<{ canaries: Canary[] }>("/detection/canaries");
  const add = (
    <DialogButton label="New canary" icon="plus">
      <AddDialog />
    </DialogButton>
  );
  return (
    <Card title="Canary secrets" actions={add}>
      <Loaded query={query}>
        {({ canaries }) => (
          <Table
            label="List of canaries"
            rows={canaries}
            rowKey={({ environment, path }) => `${environment} ${path}`}
            empty={
              <Empty icon="eye" title="No canaries yet" command="holdfast detect canary create PATH">
                A canary is a secret that nobody has a reason to read. Every read of it raises an alert.
              </Empty>
            }
            columns={{
              Secret: ({ environment, path }) => (
                <>
                  <EnvironmentBadge name={environment} /> <span class="path">{path}</span>
                </>
              ),
              Added: ({ created_at, created_by }) => (
                <>
                  <Time at={created_at} /> by <Person principal={created_by} />
                </>
              ),
              Actions: (canary) => (
                <>
                  <a
                    class="button"
                    aria-label={`Readers of ${canary.path}`}
                    href={href(`secrets/${canary.environment}/${canary.path}`, { tab: "readers" })}
                  >
                    Readers
                  </a>
                  <DialogButton label="Remove" about={canary.path}>
                    <RemoveDialog {...canary} />
                  </DialogButton>
                </>
              ),
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
