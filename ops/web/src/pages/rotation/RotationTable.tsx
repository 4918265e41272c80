import type { ComponentChildren } from "preact";
import { api, change } from "../../api/client";
import { useViewer } from "../../api/session";
import type { Rotation } from "../../api/types";
import { ActionButton, DialogButton, FormDialog } from "../../components/Dialog";
import { Checkbox, Field, type FormValues } from "../../components/Form";
import { Table } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { href } from "../../lib/router";
export function RotateDialog({ environment, path }: Pick<Rotation, "environment" | "path">) {
  async function submit(form: FormValues) {
    const body = { paths: [path], emergency: form.has("emergency"), reason: form.text("reason") };
    const result = await change<{ refused: { why: string }[]; emergency?: object }>(
      "POST",
      api`/environments/${environment}/rotations`,
      body,
    );
    if (result.refused[0]) throw new Error(result.refused[0].why);
    return result.emergency ? "The rotation waits for approval." : `${path} is being rotated.`;
  }
  return (
    <FormDialog title={`Rotate ${path}?`} submit="Rotate" environment={environment} onSubmit={submit}>
      <p>Readers get a new value, which cannot decrypt data that is encrypted with the current one.</p>
      <Field label="Reason" name="reason" hint="Recorded in the audit log. Required in an emergency." />
      <Checkbox name="emergency">Emergency: revoke the old value without a grace period</Checkbox>
    </FormDialog>
  );
}

function State({ state, is_late, skipped, last_failure, old_version, grace_ends_at, waits_for }: Rotation) {
  return (
    <>
      <Badge>{state}</Badge> {is_late && <Badge>overdue</Badge>}
      {skipped && <small>Skipped: {skipped}</small>}
      {last_failure && <small>{last_failure}</small>}
      {state === "grace" && (
        <small class="muted">
          v{old_version} is revoked <Time at={grace_ends_at} /> at the latest
          {waits_for.length > 0 && `; still used by ${waits_for.join(", ")}`}
        </small>
      )}
    </>
  );
}

function Actions(rotation: Rotation) {
  const { environment, path, state } = rotation;
  if (!useViewer().may("update", environment, path)) return null;
  if (state !== "failed")
    return (
      <DialogButton label="Rotate now" about={path}>
        <RotateDialog {...rotation} />
      </DialogButton>
    );
  const send = (verb: string, confirmation: string) => () =>
    change("POST", api`/environments/${environment}/rotations/${verb}/${path}`).then(() => confirmation);
  return (
    <>
      <ActionButton label="Retry" about={path} run={send("resume", "The rotation is being retried.")} />
      <ActionButton label="Cancel" about={path} run={send("cancel", "The rotation is cancelled.")} />
    </>
  );
}

export function RotationTable({ rotations, empty }: { rotations: Rotation[]; empty: ComponentChildren }) {
  return (
    <Table
      label="Rotations"
      rows={rotations}
      rowKey={({ path }) => path}
      empty={empty}
      columns={{
        Secret: ({ environment, path }) => (
          <a class="path" href={href(`secrets/${environment}/${path}`)}>
            {path}
          </a>
        ),
        State: (rotation) => <State {...rotation} />,
        Due: ({ due_at }) => <Time at={due_at} otherwise="on request" />,
        Schedule: ({ schedule, connection }) => (
          <>
            {schedule || <span class="muted">none (generated value)</span>}
            {connection && <small class="muted">in {connection}</small>}
          </>
        ),
        Actions: (rotation) => <Actions {...rotation} />,
      }}
    />
  );
}
