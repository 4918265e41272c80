// Moving, deleting, destroying and sharing one secret.
import { publicLink } from "../../api/address";
import { api, call, change } from "../../api/client";
import { ChangeDialog, type Propose } from "../../components/ChangeDialog";
import { CredentialDialog, FormDialog, openDialog } from "../../components/Dialog";
import { Field, type FormValues } from "../../components/Form";
import { dateTime } from "../../lib/format";
import { newPath } from "../../lib/paths";
import { href, navigate, queryString } from "../../lib/router";

export interface Place {
  environment: string;
  path: string;
}

export function MoveDialog({ environment, path }: Place) {
  async function submit(form: FormValues, propose?: Propose) {
    const to = newPath(form.text("to"), path)
      .replace(/\/$/, () => `/${path.split("/").at(-1)}`)
      .replace(/^\//, "");
    if (propose) return propose({ environment, items: [{ path, move_to: to }] });
    // Not `change`: reloading this page would ask for the old path.
    await call("POST", api`/environments/${environment}/move`, { body: { from: path, to } });
    navigate(href(`secrets/${environment}/${to}`), { replace: true });
    return `Moved ${path} to ${to}.`;
  }
  return (
    <ChangeDialog
      places={[{ environment, path }]}
      title={`Rename or move ${path}`}
      submit="Move"
      environment={environment}
      onSubmit={submit}
    >
      <Field label="New path" name="to" initial={path} required hint="End with a slash to keep its name in another folder." />
      <p>All versions move with it. Programs no longer find it at the old path, and the policies of the new path apply.</p>
    </ChangeDialog>
  );
}

/** Without `version`, it deletes the newest. */
export function DeleteDialog({ environment, path, version }: Place & { version?: number }) {
  const url = api`/environments/${environment}/secrets/${path}` + queryString({ versions: version });
  const what = version ? `v${version}` : "the newest version";
  return (
    <ChangeDialog
      places={[{ environment, path }]}
      title={`Delete ${path}?`}
      submit="Delete"
      environment={environment}
      isDangerous
      onSubmit={(_form, propose) =>
        propose?.({ environment, items: [{ path, delete: { versions: version ? [version] : [] } }] }) ??
        change("DELETE", url).then(() => `Deleted ${what}.`)
      }
    >
      <p>Programs can no longer read {what}. It can be restored under Versions.</p>
    </ChangeDialog>
  );
}

/** Without `version`, it destroys all versions. */
export function DestroyDialog({ environment, path, version }: Place & { version?: number }) {
  const what = `${version ? `v${version}` : "all versions"} of ${path}`;
  async function submit(form: FormValues, propose?: Propose) {
    if (form.text("path") !== path) throw new Error(`Type ${path} to confirm.`);
    const destroy = version ? { versions: [version] } : { all: true };
    if (propose) return propose({ environment, items: [{ path, destroy }] });
    await change("POST", api`/environments/${environment}/destroy/${path}`, destroy);
    return `Destroyed ${what}.`;
  }
  return (
    <ChangeDialog
      places={[{ environment, path }]}
      title={`Destroy ${what}?`}
      submit="Destroy"
      environment={environment}
      isDangerous
      onSubmit={submit}
    >
      <p>
        The cluster deletes the value for good, but earlier backups contain it until they are pruned. The record that it existed
        stays.
      </p>
      <Field label="Type the path to confirm" name="path" required />
    </ChangeDialog>
  );
}

export function ShareDialog({ environment, path, version }: Place & { version?: number }) {
  async function submit(form: FormValues) {
    const body = { version, ttl_ms: form.duration("ttl") };
    const { token, expires_at } = await change<{ token: string; expires_at: string }>(
      "POST",
      api`/environments/${environment}/wrap/${path}`,
      body,
    );
    openDialog(
      <CredentialDialog title={`Link to ${path}`} value={publicLink(href("share", { token }))}>
        <p>Anyone with this link can reveal the value once, until {dateTime(expires_at)}.</p>
      </CredentialDialog>,
    );
    return "Created the link.";
  }
  return (
    <FormDialog title={`Share ${path} once`} submit="Create link" environment={environment} onSubmit={submit}>
      <p>The recipient needs no account. The audit log records this as a read by you.</p>
      <Field label="Link expires after" name="ttl" initial="1h" required />
    </FormDialog>
  );
}
