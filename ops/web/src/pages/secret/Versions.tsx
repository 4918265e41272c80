import { needsApproval } from "../../api/change-requests";
import { api, change, readValue } from "../../api/client";
import { useViewer } from "../../api/session";
import type { History, Version } from "../../api/types";
import { ChangeDialog, type Propose } from "../../components/ChangeDialog";
import { ActionButton, CloseButton, Dialog, DialogButton, openDialog } from "../../components/Dialog";
import { Field, formValues } from "../../components/Form";
import { Card } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Problem } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { bytes } from "../../lib/format";
import { useAction, useRevealed } from "../../lib/hooks";
import { asText, type Value } from "../../lib/values";
import { DestroyDialog } from "./SecretDialogs";

interface Difference {
  field: string;
  before?: string;
  after?: string;
}

const kindOf = ({ before, after }: Difference) =>
  before === after ? "same" : before === undefined ? "added" : after === undefined ? "removed" : "changed";

function differencesOf(from: Value, to: Value): Difference[] {
  const fields = (value: Value) => new Map(typeof value === "string" ? [["", value]] : Object.entries(value));
  const [before, after] = [fields(from), fields(to)];
  return Array.from(new Set([...before.keys(), ...after.keys()]), (field) => {
    const [older, newer] = [before.get(field), after.get(field)];
    // As text, 5432 and "5432" would look the same.
    const show = older !== undefined && newer !== undefined && typeof older !== typeof newer ? JSON.stringify : asText;
    return { field, before: older === undefined ? undefined : show(older), after: newer === undefined ? undefined : show(newer) };
  });
}

function DiffDialog({ environment, path, versions }: { environment: string; path: string; versions: string[] }) {
  const [differences, setDifferences] = useRevealed<Difference[]>();
  const action = useAction();
  async function compare(element: HTMLFormElement) {
    const read = (name: string) => readValue(environment, path, Number(formValues(element).text(name).slice(1)));
    setDifferences(differencesOf(...(await Promise.all([read("from"), read("to")]))));
  }
  const side = (difference: Difference, text?: string) =>
    kindOf(difference) === "same" ? <span class="muted">not shown</span> : <code translate={false}>{text}</code>;
  return (
    <Dialog title="Compare versions" environment={environment}>
      <form
        class="fields"
        onChange={() => setDifferences(undefined)}
        onSubmit={(event) => {
          event.preventDefault();
          const form = event.currentTarget;
          void action.run(() => compare(form));
        }}
      >
        <Field label="From" name="from" options={versions} initial={versions[1]} />
        <Field label="To" name="to" options={versions} />
        <button class="primary" aria-busy={action.isBusy}>
          Reveal the changes
        </button>
      </form>
      <Problem error={action.error} />
      <Table
        label="Changes"
        rows={differences ?? []}
        empty={<p class="muted">This reads both versions, which is recorded in the audit log.</p>}
        columns={{
          Field: ({ field }) => field || "value",
          Change: (row) => <Badge>{kindOf(row)}</Badge>,
          Before: (row) => side(row, row.before),
          After: (row) => side(row, row.after),
        }}
      />
      <CloseButton />
    </Dialog>
  );
}

export function Versions({ environment, history: { secret, versions } }: { environment: string; history: History }) {
  const { path, newest_version: newest } = secret;
  const viewer = useViewer();
  const may = (capability: string) => viewer.may(capability, environment, path);
  const rows = versions.toSorted((a, b) => b.version - a.version);
  const live = rows.filter(({ state }) => state === "live").map(({ version }) => `v${version}`);
  async function rollBack(version: number, propose?: Propose) {
    const body = { to_version: version, expect: { version: newest } };
    if (propose) return propose({ environment, items: [{ path, expect: body.expect, rollback_to: version }] });
    const saved = await change<{ version: number }>("POST", api`/environments/${environment}/rollback/${path}`, body);
    return `v${saved.version} now has the value of v${version}.`;
  }
  async function restore(version: number, propose?: Propose) {
    const undelete = { versions: [version] };
    if (propose) return propose({ environment, items: [{ path, undelete }] });
    await change("POST", api`/environments/${environment}/undelete/${path}`, undelete);
    return `Restored v${version}.`;
  }
  const restoreOrAsk = (version: number) =>
    restore(version).catch((error: unknown) => {
      if (!needsApproval(error)) throw error;
      openDialog(
        <ChangeDialog
          title={`Restore v${version}?`}
          submit="Restore"
          environment={environment}
          places={[{ environment, path }]}
          onSubmit={(_form, propose) => restore(version, propose)}
        />,
      );
      return `Restoring v${version} needs approval.`;
    });
  function actionsOf({ version, state }: Version) {
    if (state === "deleted")
      return may("delete") && <ActionButton label="Restore" about={`v${version}`} run={() => restoreOrAsk(version)} />;
    return (
      state === "live" &&
      version !== newest &&
      may("update") && (
        <DialogButton label="Roll back" about={`to v${version}`}>
          <ChangeDialog
            title={`Roll back to v${version}?`}
            submit="Roll back"
            environment={environment}
            places={[{ environment, path }]}
            onSubmit={(_form, propose) => rollBack(version, propose)}
          >
            <p>Its value is written as v{newest + 1}, which programs get from their next read on.</p>
          </ChangeDialog>
        </DialogButton>
      )
    );
  }
  return (
    <Card
      title="Versions"
      actions={
        live.length > 1 &&
        may("read") && (
          <DialogButton label="Compare versions">
            <DiffDialog environment={environment} path={path} versions={live} />
          </DialogButton>
        )
      }
    >
      <Table
        label="List of versions"
        rows={rows}
        rowKey={({ version }) => version}
        empty={null}
        columns={{
          Version: ({ version }) => <strong>v{version}</strong>,
          State: ({ version, state }) => <Badge>{state === "live" && version === newest ? "current" : state}</Badge>,
          Written: ({ created_at }) => <Time at={created_at} />,
          By: ({ created_by }) => <Person principal={created_by} />,
          Size: ({ size_bytes }) => bytes(size_bytes),
          Actions: (row) => (
            <>
              {actionsOf(row)}
              {may("destroy") && row.state !== "destroyed" && (
                <DialogButton label="Destroy" about={`v${row.version}`}>
                  <DestroyDialog environment={environment} path={path} version={row.version} />
                </DialogButton>
              )}
            </>
          ),
        }}
      />
    </Card>
  );
}
