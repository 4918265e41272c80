import { api } from "../../api/client";
import type { Policy, Role } from "../../api/types";
import { changedError, existsError, putIfVersion } from "../../api/unchanged";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Field, type FormValues } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { NamePicker } from "../../components/NamePicker";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Time } from "../../components/Text";
import { count } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, navigate } from "../../lib/router";
import { DeleteButton, GrantList } from "./Grants";

/** The name in a form for something new. The API would replace what has that name. */
function unusedName(form: FormValues, existing: { name: string }[]): string {
  if (existing.some(({ name }) => name === form.text("name")))
    throw new Error(`${form.text("name")} already exists. Choose another name.`);
  return form.text("name");
}

function RoleDialog({ role }: { role?: Role }) {
  async function submit(form: FormValues) {
    const name = role?.name ?? form.text("name");
    const body = { description: form.text("description"), policies: form.list("policies") };
    if (!(await putIfVersion(api`/roles/${name}`, body, role?.version ?? 0)))
      throw (role ? changedError : existsError)("role", name);
    return `Saved the role ${name}.`;
  }
  return (
    <FormDialog title={role ? `Edit the role ${role.name}` : "New role"} submit="Save" onSubmit={submit}>
      {!role && <Field label="Name" name="name" required />}
      <Field label="Description" name="description" initial={role?.description} />
      <NamePicker
        label="Policies"
        name="policies"
        from="policies"
        initial={role?.policies}
        required
        hint="A change applies at once to everyone with the role."
      />
    </FormDialog>
  );
}

export function Roles() {
  const query = useQuery<{ roles: Role[] }>("/roles");
  return (
    <Loaded query={query}>
      {({ roles }) => (
        <Card
          title="Roles"
          actions={
            <DialogButton label="New role" icon="plus" kind="primary">
              <RoleDialog />
            </DialogButton>
          }
        >
          <Table
            label="List of roles"
            rows={roles}
            empty={
              <Empty icon="access" title="No roles yet">
                A role is a named set of policies, such as developers or on-call.
              </Empty>
            }
            columns={{
              Name: ({ name, description }) => (
                <>
                  <strong>{name}</strong>
                  <small class="muted">{description}</small>
                </>
              ),
              Policies: ({ policies }) => <GrantList policies={policies} roles={[]} />,
              Actions: (role) => (
                <>
                  <DialogButton label="Edit" about={role.name}>
                    <RoleDialog role={role} />
                  </DialogButton>
                  <DeleteButton
                    collection="roles"
                    name={role.name}
                    effect="Everyone with this role loses its policies at once."
                  />
                </>
              ),
            }}
          />
        </Card>
      )}
    </Loaded>
  );
}

export function Policies() {
  const query = useQuery<{ policies: Policy[] }>("/policies");
  async function start(form: FormValues) {
    navigate(href(`access/policies/${unusedName(form, query.data?.policies ?? [])}`, { new: true }));
    return undefined;
  }
  const add = (
    <DialogButton label="New policy" icon="plus" kind="primary">
      <FormDialog title="New policy" submit="Continue" onSubmit={start}>
        <Field label="Name" name="name" required />
      </FormDialog>
    </DialogButton>
  );
  return (
    <Card title="Policies" actions={query.data && add}>
      <Loaded query={query}>
        {({ policies }) => (
          <Table
            label="List of policies"
            rows={policies}
            empty={
              <Empty icon="approvals" title="No policies yet">
                A policy allows or denies capabilities on paths.
              </Empty>
            }
            columns={{
              Name: ({ name }) =>
                name === "root" ? (
                  <>
                    <strong>root</strong>
                    <small class="muted">Built in: allows everything</small>
                  </>
                ) : (
                  <a href={href(`access/policies/${name}`)}>{name}</a>
                ),
              Rules: ({ rules, vault_text }) => (
                <>
                  {vault_text ? "Vault policy" : count(rules.length, "rule")}
                  <small class="muted">
                    {[...new Set(rules.map(({ environment }) => (environment === "*" ? "everywhere" : environment)))].join(", ")}
                  </small>
                </>
              ),
              Version: ({ version }) => `v${version}`,
              Changed: ({ updated_at }) => <Time at={updated_at} />,
              Actions: ({ name }) =>
                name !== "root" && (
                  <DeleteButton
                    collection="policies"
                    name={name}
                    effect="Everyone who holds this policy loses its rules at once."
                  />
                ),
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
