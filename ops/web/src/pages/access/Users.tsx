import { api, change } from "../../api/client";
import type { User } from "../../api/types";
import { ActionButton, DialogButton, FormDialog } from "../../components/Dialog";
import { Checkbox, Field, type FormValues } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { DeleteButton, EditGrants, GrantFields, GrantList, loginGrantsOf } from "./Grants";

const isLocked = ({ locked_until }: User) => Date.parse(locked_until ?? "") > Date.now();

async function create(form: FormValues) {
  await change("POST", "/users", {
    name: form.text("name"),
    password: form.raw("password"),
    grants: loginGrantsOf(form),
    requires_totp: form.has("totp"),
  });
  return `Created ${form.text("name")}.`;
}

function Actions(user: User) {
  const { name, disabled, grants } = user;
  const send = (verb: string, state: string) => () =>
    change("POST", api`/users/${name}/${verb}`).then(() => `${name} is ${state}.`);
  return (
    <>
      {isLocked(user) && <ActionButton label="Unlock" about={name} run={send("unlock", "unlocked")} />}
      <EditGrants collection="users" name={name} grants={grants} />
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

export function Users() {
  const query = useQuery<{ users: User[] }>("/users");
  const add = (
    <DialogButton label="New user" icon="plus" kind="primary">
      <FormDialog title="New user" submit="Create" onSubmit={create}>
        <Field label="Name" name="name" required />
        <Field label="Password" name="password" type="password" autoComplete="new-password" required />
        <GrantFields />
        <Field label="Lifetime of a login" name="ttl" initial="8h" required />
        <Checkbox name="totp">Require a second factor, enrolled with holdfast user totp enrol</Checkbox>
      </FormDialog>
    </DialogButton>
  );
  return (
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
                </>
              ),
              Access: ({ grants }) => <GrantList {...grants} />,
              "Second factor": ({ has_totp }) =>
                has_totp ? <Badge tone="good">enabled</Badge> : <span class="muted">none</span>,
              "Last active": ({ last_used_at }) => <Time at={last_used_at} />,
              Actions: (user) => <Actions {...user} />,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
