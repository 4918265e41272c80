// What the list of people shows about a login with a password.
import { api, change } from "../../api/client";
import { useViewer } from "../../api/session";
import type { User } from "../../api/types";
import { ActionButton, DialogButton, FormDialog } from "../../components/Dialog";
import { Badge, Time } from "../../components/Text";
import { DeleteButton, EditGrants } from "./Grants";
import { ResetDialog } from "./UserDialogs";

const isLocked = ({ locked_until }: User) => Date.parse(locked_until ?? "") > Date.now();

export function SecondFactor({ name, has_totp, requires_totp }: User) {
  const mayChange = useViewer().may("identities", "*", name);
  const send = (method: string, state: string) => () =>
    change(method, api`/users/${name}/totp/requirement`).then(() => `A second factor is ${state} for ${name}.`);
  return (
    <div class="actions start">
      {has_totp ? <Badge tone="good">enabled</Badge> : <span class="muted">{requires_totp ? "not set up" : "none"}</span>}
      {!mayChange ? null : requires_totp ? (
        <DialogButton label="Make optional" about={`the second factor of ${name}`}>
          <FormDialog
            title={`Make the second factor of ${name} optional?`}
            submit="Make optional"
            isDangerous
            onSubmit={send("DELETE", "optional")}
          >
            <p>While they have none, a password alone logs them in.</p>
          </FormDialog>
        </DialogButton>
      ) : (
        <DialogButton label="Require" about={`a second factor of ${name}`}>
          <FormDialog title={`Require a second factor of ${name}?`} submit="Require" onSubmit={send("PUT", "required")}>
            <p>A password alone never logs them in again. Their current logins stay valid.</p>
            {!has_totp && <p>They have none yet. They can set one up while they are logged in, or with the link of a reset.</p>}
          </FormDialog>
        </DialogButton>
      )}
    </div>
  );
}

export function UserActions(user: User) {
  const { name, disabled, grants } = user;
  const { may, token } = useViewer();
  if (!may("identities", "*", name)) return null;
  const isSelf = token.principal === name;
  const send = (verb: string, state: string) => () =>
    change("POST", api`/users/${name}/${verb}`).then(() => `${name} is ${state}.`);
  return (
    <>
      {isLocked(user) && <ActionButton label="Unlock" about={name} run={send("unlock", "unlocked")} />}
      <EditGrants collection="users" name={name} grants={grants} />
      {!disabled && !isSelf && (
        <DialogButton label={user.invited ? "Invite again" : "Reset"} about={name}>
          <ResetDialog {...user} />
        </DialogButton>
      )}
      {disabled ? (
        <ActionButton label="Enable" about={name} run={send("enable", "enabled")} />
      ) : (
        <DialogButton label="Disable" about={name}>
          <FormDialog title={`Disable ${name}?`} submit="Disable" isDangerous onSubmit={send("disable", "disabled")}>
            <p>Their tokens are revoked, and they cannot log in.</p>
          </FormDialog>
        </DialogButton>
      )}
      <DeleteButton collection="users" name={name} effect="Their tokens are revoked. Their audit records stay." />
    </>
  );
}

export function UserState(user: User) {
  return (
    <>
      {user.disabled && <Badge>disabled</Badge>} {isLocked(user) && <Badge>locked</Badge>}
      {user.invited && (
        <small class="muted">
          {user.invitation_expires_at ? (
            <>
              invited; the link expires <Time at={user.invitation_expires_at} />
            </>
          ) : (
            "invited; the link no longer works"
          )}
        </small>
      )}
    </>
  );
}
