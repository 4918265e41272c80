import { useState } from "preact/hooks";
import { publicLink } from "../../api/address";
import { api, change } from "../../api/client";
import type { User } from "../../api/types";
import { CredentialDialog, FormDialog, openDialog } from "../../components/Dialog";
import { Checkbox, Field, type FormValues } from "../../components/Form";
import { Loaded } from "../../components/Problem";
import { dateTime, duration } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { GrantFields, LifetimeFields, loginGrantsOf } from "./Grants";
import { EndDateField, endDateOf } from "./Lifecycle";

async function invite(name: string, form: FormValues, body: object): Promise<string> {
  const { token, expires_at } = await change<{ token: string; expires_at: string }>("POST", api`/users/${name}/invitation`, {
    ...body,
    ttl_ms: form.duration("link_ttl"),
  });
  openDialog(
    <CredentialDialog title={`Link for ${name}`} value={publicLink(href("invite", { token }))}>
      <p>
        Send it only to {name}: anyone who has it can set their password. It works once, until {dateTime(expires_at)}.
      </p>
    </CredentialDialog>,
  );
  return `Created the link for ${name}.`;
}

const LinkLifetime = () => <Field label="Link expires after" name="link_ttl" initial="3d" required hint="At most 7d." />;

export function InviteDialog() {
  const [requiresTotp, setRequiresTotp] = useState(true);
  const submit = (form: FormValues) =>
    invite(form.text("name"), form, { grants: loginGrantsOf(form), requires_totp: requiresTotp, ends_at: endDateOf(form) });
  return (
    <FormDialog title="Invite a user" submit="Create link" onSubmit={submit}>
      <p>You get a one-time link, with which they set their own password.</p>
      <div class="fields">
        <Field label="Name" name="name" required />
        <LinkLifetime />
      </div>
      <GrantFields />
      <LifetimeFields ttl="8h" longest="1d" />
      <EndDateField />
      <Checkbox checked={requiresTotp} onChange={setRequiresTotp}>
        Require a second factor
      </Checkbox>
    </FormDialog>
  );
}

export function ResetDialog({ name, has_totp }: User) {
  return (
    <FormDialog
      title={`Reset the login of ${name}?`}
      submit="Create link"
      isDangerous
      onSubmit={(form) => invite(name, form, { reset_totp: form.has("totp") })}
    >
      <p>Their password, their logins and any earlier link stop working now. With the new link, they set a new password.</p>
      <LinkLifetime />
      {has_totp && <Checkbox name="totp">Also reset their second factor and recovery codes</Checkbox>}
    </FormDialog>
  );
}

export function LockoutDialog() {
  const query = useQuery<{ period_ms: number; attempts: number }>("/lockout");
  const submit = (form: FormValues) =>
    change("PUT", "/lockout", { period_ms: form.duration("period") }).then(() => "Saved the lockout period.");
  return (
    <FormDialog title="Lockout" submit="Save" onSubmit={submit}>
      <Loaded query={query}>
        {({ period_ms, attempts }) => (
          <Field
            label="Lockout period"
            name="period"
            initial={duration(period_ms)}
            required
            hint={`How long a user cannot log in after ${attempts} failed attempts: 15m to 24h.`}
          />
        )}
      </Loaded>
    </FormDialog>
  );
}
