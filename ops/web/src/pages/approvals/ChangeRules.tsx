import { useState } from "preact/hooks";
import { propose, type ChangeRule } from "../../api/change-requests";
import { api, change } from "../../api/client";
import { VAULT_ENVIRONMENT } from "../../api/permissions";
import { useViewer } from "../../api/session";
import { ChangeDialog, ReasonField, type Propose } from "../../components/ChangeDialog";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Checkbox, Field, type FormValues } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { EnvironmentBadge, Tags } from "../../components/Text";
import { isProduction } from "../../lib/format";
import { useQuery } from "../../lib/hooks";

const nameOf = ({ environment, folder }: ChangeRule) => (folder ? `${environment}:${folder}` : environment);

function RuleDialog({ saved, environments = [] }: { saved?: ChangeRule; environments?: string[] }) {
  const [isAutomatic, setAutomatic] = useState(saved?.auto_apply ?? false);
  async function submit(form: FormValues, request?: Propose) {
    const environment = saved?.environment ?? form.text("environment");
    if (!/^\d+$/.test(form.text("approvals"))) throw new Error("Enter the number of approvals, such as 2.");
    const rule = {
      folder: saved?.folder ?? form.text("folder"),
      approvals: Number(form.text("approvals")),
      exceptions: form
        .text("exceptions")
        .split(/\s*\n\s*/)
        .filter(Boolean),
      auto_apply: isAutomatic,
    };
    if (request) return request({ environment, rule });
    await change("POST", api`/environments/${environment}/change-rules`, rule);
    return "Saved the rule.";
  }
  return (
    <ChangeDialog title={saved ? `Rule of ${nameOf(saved)}` : "Protect a folder"} submit="Save" onSubmit={submit}>
      <p>The rule applies to everyone, including administrators. Weakening or removing it needs approval too.</p>
      {!saved && (
        <div class="fields">
          <Field label="Environment" name="environment" options={environments} initial={environments.find(isProduction)} />
          <Field label="Folder" name="folder" placeholder="the whole environment" hint="Such as payments/." />
        </div>
      )}
      <Field
        label="Approvals"
        name="approvals"
        initial={String(saved?.approvals ?? 1)}
        required
        hint="By people other than the requester."
      />
      <Field
        label="Exceptions"
        name="exceptions"
        rows={2}
        initial={saved?.exceptions.join("\n")}
        hint="One on each line: a principal, schedule:TARGET or route:NAME."
      />
      <Checkbox checked={isAutomatic} onChange={setAutomatic}>
        Apply a request with its last approval, as its requester
      </Checkbox>
    </ChangeDialog>
  );
}

function Actions(rule: ChangeRule) {
  const { environment, folder } = rule;
  if (!useViewer().may("governance", environment, folder)) return null;
  const remove = (form: FormValues) => propose({ environment, rule: { folder, remove: true } }, form.text("reason"));
  return (
    <>
      <DialogButton label="Edit" about={nameOf(rule)}>
        <RuleDialog saved={rule} />
      </DialogButton>
      <DialogButton label="Remove" about={nameOf(rule)}>
        <FormDialog title={`Remove the protection of ${nameOf(rule)}?`} submit="Request approval" onSubmit={remove}>
          <ReasonField />
        </FormDialog>
      </DialogButton>
    </>
  );
}

export function ChangeRules() {
  const { environments, may } = useViewer();
  const governed = environments.map(({ name }) => name).filter((name) => name !== VAULT_ENVIRONMENT && may("governance", name));
  const query = useQuery<{ rules: ChangeRule[] }>("/change-rules");
  const add = governed.length > 0 && (
    <DialogButton label="Protect a folder" icon="plus" kind="primary">
      <RuleDialog environments={governed} />
    </DialogButton>
  );
  return (
    <Card title="Protected folders" actions={add}>
      <Loaded query={query}>
        {({ rules }) => (
          <Table
            label="List of protected folders"
            rows={rules}
            rowKey={nameOf}
            empty={
              <Empty icon="lock" title="No protected folders">
                In a protected folder, other people must approve each change.
              </Empty>
            }
            columns={{
              Environment: ({ environment }) => <EnvironmentBadge name={environment} />,
              Folder: ({ folder }) => (folder ? <span class="path">{folder}</span> : <span class="muted">all</span>),
              Approvals: ({ approvals, auto_apply }) => (auto_apply ? `${approvals}, applied automatically` : approvals),
              Exceptions: ({ exceptions }) => <Tags items={exceptions} />,
              Actions: (rule) => <Actions {...rule} />,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
