import { api, call, change } from "../../api/client";
import { endAfterPasswordChange, useViewer } from "../../api/session";
import type { User } from "../../api/types";
import { ActionButton, CloseButton, Dialog, DialogButton, FormDialog, openDialog } from "../../components/Dialog";
import { Field, type FormValues } from "../../components/Form";
import { Card, Facts, Page } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Badge, Time } from "../../components/Text";
import { count } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { GrantList } from "../access/Grants";
import { codeOf, NewPasswordFields, newPasswordOf, RecoveryCodes, TotpFields } from "./credentials";

function PasswordDialog({ name }: { name: string }) {
  async function submit(form: FormValues) {
    await call("PUT", api`/users/${name}/password`, { body: { current: form.raw("current"), password: newPasswordOf(form) } });
    await endAfterPasswordChange();
    return undefined;
  }
  return (
    <FormDialog title="Change your password" submit="Change password" onSubmit={submit}>
      <Field label="Current password" name="current" type="password" autoComplete="current-password" required />
      <NewPasswordFields />
      <p class="muted">This logs you out everywhere, and revokes the tokens that you created.</p>
    </FormDialog>
  );
}

async function enrol(name: string): Promise<string> {
  const { uri, recovery_codes } = await change<{ uri: string; recovery_codes: string[] }>("POST", api`/users/${name}/totp`);
  async function confirm(form: FormValues) {
    await change("POST", api`/users/${name}/totp/confirm`, { code: codeOf(form) });
    openDialog(
      <Dialog title="Your recovery codes" loses="the recovery codes">
        <RecoveryCodes codes={recovery_codes} />
        <CloseButton />
      </Dialog>,
    );
    return "Your next login needs a code from this app.";
  }
  openDialog(
    <FormDialog title="Set up a second factor" submit="Confirm" onSubmit={confirm}>
      <TotpFields uri={uri} />
    </FormDialog>,
  );
  return "";
}

function Credentials({ name }: { name: string }) {
  const query = useQuery<User>(api`/users/${name}`);
  return (
    <Loaded query={query}>
      {({ has_totp, recovery_codes_left }) => (
        <>
          <Card
            title="Password"
            actions={
              <DialogButton label="Change password">
                <PasswordDialog name={name} />
              </DialogButton>
            }
          >
            <p class="muted">If you forget it, an administrator can send you a link to set a new one.</p>
          </Card>
          <Card
            title="Second factor"
            actions={<ActionButton label={has_totp ? "Replace" : "Set up"} about="the second factor" run={() => enrol(name)} />}
          >
            <p>
              <Badge tone={has_totp ? "good" : "warn"}>{has_totp ? "enabled" : "none"}</Badge>{" "}
              {has_totp
                ? `${count(recovery_codes_left, "recovery code")} left.`
                : "With an authenticator app, a stolen password is not enough to log in."}
            </p>
          </Card>
        </>
      )}
    </Loaded>
  );
}

export function Account() {
  const { token } = useViewer();
  return (
    <Page title="Your account" command="holdfast token get">
      <Card title="This login">
        <Facts
          items={{
            Name: token.display_name,
            Principal: token.principal,
            Access: (
              <GrantList roles={token.roles} policies={[...new Set([...token.policies, ...(token.identity_policies ?? [])])]} />
            ),
            "Ends at the latest": <Time at={token.expires_latest_at} />,
          }}
        />
      </Card>
      {token.login === "password" ? (
        <Credentials name={token.principal} />
      ) : (
        <p class="muted">This login has no password or second factor in Holdfast.</p>
      )}
    </Page>
  );
}
