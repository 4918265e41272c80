import { api, change } from "../../api/client";
import { useViewer } from "../../api/session";
import type { User } from "../../api/types";
import { ActionButton, DialogButton, FormDialog } from "../../components/Dialog";
import { Card, Empty } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { Duplicates } from "../identity/Duplicates";
import { DeleteButton, EditGrants, GrantList } from "./Grants";
import { InviteDialog, LockoutDialog, ResetDialog } from "./UserDialogs";

const isLocked = ({ locked_until }: User) => Date.parse(locked_until ?? "") > Date.now();

function SecondFactor({ name, has_totp, requires_totp }: User) {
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

function Actions(user: User) {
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
      <a class="button" aria-label={`Offboard ${name}`} href={href(`access/offboard/${name}`)}>
        Offboard
      </a>
      <DeleteButton collection="users" name={name} effect="Their tokens are revoked. Their audit records stay." />
    </>
  );
}

export function Users() {
  const query = useQuery<{ users: User[] }>("/users");
  const add = (
    <>
      <DialogButton label="Lockout">
        <LockoutDialog />
      </DialogButton>
      <DialogButton label="Invite user" icon="plus" kind="primary">
        <InviteDialog />
      </DialogButton>
    </>
  );
  return (
    <>
      <Duplicates />{" "}
      <Card title="Users" actions={add}>
        <Loaded query={query}>
          {({ users }) => (
            <Table
              label="List of users"
              rows={users}
              rowKey={({ name }) => name}
              empty={
                <Empty icon="access" title="No users yet">
                  Give each person their own user, so that the audit log names them and they can approve requests.
                </Empty>
              }
              columns={{
                Name: (user) => (
                  <>
                    <strong>{user.name}</strong> {user.disabled && <Badge>disabled</Badge>}{" "}
                    {isLocked(user) && <Badge>locked</Badge>}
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
                ),
                Access: ({ grants }) => <GrantList {...grants} />,
                "Second factor": (user) => <SecondFactor {...user} />,
                "Last active": ({ last_used_at }) => <Time at={last_used_at} />,
                Actions: (user) => <Actions {...user} />,
              }}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}
