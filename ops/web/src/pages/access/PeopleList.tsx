// One row for each person, whether they log in with a password, through a provider, or both.
import { useState } from "preact/hooks";
import { create, labelOf, list, type Entity } from "../../api/identity";
import { useViewer } from "../../api/session";
import type { User } from "../../api/types";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Checkbox, Field, Filter, type FormValues } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded, Problem } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { href, navigate } from "../../lib/router";
import { Duplicates } from "../identity/Duplicates";
import { GroupLinks, loginsOf, matches, pageOf, Truncation } from "../identity/parts";
import { policiesOf, PolicyFields } from "../identity/PolicyFields";
import { GrantList } from "./Grants";
import { InviteDialog, LockoutDialog } from "./UserDialogs";
import { SecondFactor, UserActions, UserState } from "./UserParts";

interface Row {
  name: string;
  entity?: Entity;
  /** Their logins with a password. */
  users: User[];
}

function rowsOf(users: User[], entities: Entity[]): Row[] {
  const byName = new Map(users.map((user) => [user.name, user]));
  const rows = entities.map((entity) => ({
    name: labelOf(entity),
    entity,
    users: entity.aliases.flatMap(({ principals }) => principals).flatMap((name) => byName.get(name) ?? []),
  }));
  const linked = new Set(rows.flatMap((row) => row.users));
  const unlinked = users.filter((user) => !linked.has(user)).map((user) => ({ name: user.name, users: [user] }));
  return [...rows, ...unlinked].sort((a, b) => a.name.localeCompare(b.name));
}

const isProgram = ({ entity, users }: Row) => entity && entity.aliases.length > 0 && !entity.display_name && users.length === 0;

const searchable = ({ name, entity }: Row) =>
  entity
    ? [name, entity.name, ...entity.profiles.flatMap(({ name, email }) => [name, email]), ...loginsOf(entity), ...entity.groups]
    : [name];

async function createEntity(form: FormValues) {
  await create("entities", form.text("name"), await policiesOf(form));
  navigate(pageOf("entities", form.text("name")));
  return `Created ${form.text("name")}.`;
}

function PeopleTable({ rows }: { rows: Row[] }) {
  const { may } = useViewer();
  return (
    <Table
      label="List of people"
      rows={rows}
      rowKey={({ name, entity }) => entity?.id ?? name}
      empty={
        <Empty icon="access" title="Nobody was found">
          People appear when you invite them, or at their first login by single sign-on or LDAP.
        </Empty>
      }
      columns={{
        Name: ({ name, entity, users }) => (
          <>
            {entity ? (
              <a href={pageOf("entities", entity.name)}>
                <Person principal={entity.name} name={name} />
              </a>
            ) : (
              <strong>{name}</strong>
            )}{" "}
            {entity?.disabled && <Badge>disabled</Badge>}
            {users.map((user) => (
              <UserState key={user.name} {...user} />
            ))}
            <small class="muted">
              {entity ? (entity.aliases.length === 1 && entity.profiles[0]?.name) || loginsOf(entity).join(", ") : "password"}
            </small>
          </>
        ),
        Groups: ({ entity }) => <GroupLinks names={entity?.groups ?? []} />,
        Access: ({ entity, users }) => (
          <GrantList
            policies={[...new Set([...users.flatMap(({ grants }) => grants.policies), ...(entity?.effective_policies ?? [])])]}
            roles={users.flatMap(({ grants }) => grants.roles)}
          />
        ),
        "Second factor": ({ entity, users }) => (
          <>
            {entity?.profiles[0] &&
              (entity.profiles.every(({ mfa }) => mfa) ? (
                <Badge tone="good">proved</Badge>
              ) : (
                <span class="muted">not proved</span>
              ))}
            {users.map((user) => (
              <SecondFactor key={user.name} {...user} />
            ))}
          </>
        ),
        "Last active": ({ entity, users }) => (
          <Time
            at={[entity, ...users]
              .flatMap((login) => login?.last_used_at ?? [])
              .sort()
              .at(-1)}
            otherwise="no record"
          />
        ),
        Actions: ({ name, entity, users }) => (
          <>
            {users.map((user) => (
              <UserActions key={user.name} {...user} />
            ))}
            {(entity || may("identities", "*", name)) && (
              <a class="button" aria-label={`Offboard ${name}`} href={href(`access/offboard/${users[0]?.name ?? entity?.name}`)}>
                Offboard
              </a>
            )}
          </>
        ),
      }}
    />
  );
}

export function PeopleList() {
  const mayList = useViewer().mayUse("identities", "entity/");
  const users = useQuery<{ users: User[] }>("/users");
  const entities = useQuery(mayList ? "entities" : null, () => list("entities"));
  const [search, setSearch] = useState("");
  const [withPrograms, setWithPrograms] = useState(false);
  // Either list is shown if the other fails.
  const isLoaded = (users.data || users.error) && (!mayList || entities.data || entities.error);
  const rows = rowsOf(users.data?.users ?? [], entities.data?.items ?? []);
  const actions = (
    <>
      {rows.some(isProgram) && (
        <Checkbox checked={withPrograms} onChange={setWithPrograms}>
          Show programs
        </Checkbox>
      )}
      <Filter label="Search people" value={search} onInput={setSearch} />
      <DialogButton label="Lockout">
        <LockoutDialog />
      </DialogButton>
      <DialogButton label="New entity">
        <FormDialog title="New entity" submit="Create" onSubmit={createEntity}>
          <p>An entity is one person or program across all its logins.</p>
          <Field label="Name" name="name" required />
          <PolicyFields />
        </FormDialog>
      </DialogButton>
      <DialogButton label="Invite user" icon="plus" kind="primary">
        <InviteDialog />
      </DialogButton>
    </>
  );
  return (
    <>
      <Duplicates />
      <Card title="People" actions={actions}>
        <Problem error={users.error ?? entities.error} />
        <Loaded query={{ data: isLoaded }}>
          {() => (
            <PeopleTable rows={rows.filter((row) => (withPrograms || !isProgram(row)) && matches(search, searchable(row)))} />
          )}
        </Loaded>
        {entities.data && <Truncation {...entities.data} />}
      </Card>
    </>
  );
}
