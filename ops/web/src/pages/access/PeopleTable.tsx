import { useViewer } from "../../api/session";
import { Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Table, type Columns } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { href } from "../../lib/router";
import { GroupLinks, loginsOf, pageOf } from "../identity/parts";
import { GrantList } from "./Grants";
import { EndDate, SignOutButton } from "./Lifecycle";
import { lastActive, type Row } from "./people-rows";
import { SecondFactor, UserActions, UserState } from "./UserParts";

function Name({ name, entity, users, person }: Row) {
  if (!entity && users.length === 0)
    return (
      <>
        <strong>
          <Person principal={person?.name ?? name} name={name} />
        </strong>{" "}
        {person && person.state !== "active" && <Badge>{person.state}</Badge>}
      </>
    );
  return (
    <>
      {entity ? (
        <a href={pageOf("entities", entity.name)}>
          <Person principal={entity.name} name={name} />
        </a>
      ) : (
        <strong>{name}</strong>
      )}{" "}
      {entity?.disabled && <Badge>disabled</Badge>}
      {person?.state === "no-login" && <Badge>no-login</Badge>}
      {users.map((user) => (
        <UserState key={user.name} {...user} />
      ))}
      <small class="muted">
        {entity ? (entity.aliases.length === 1 && entity.profiles[0]?.name) || loginsOf(entity).join(", ") : "password"}
      </small>
    </>
  );
}

function Actions({ name, entity, users, person }: Row) {
  const { may } = useViewer();
  const login = users[0]?.name ?? entity?.name ?? person?.name;
  return (
    <>
      {users.map((user) => (
        <UserActions key={user.name} {...user} />
      ))}
      {person && <SignOutButton person={person} label={name} />}
      {(entity || may("identities", "*", login)) && (
        <a class="button" aria-label={`Offboard ${name}`} href={href(`access/offboard/${login}`)}>
          Offboard
        </a>
      )}
    </>
  );
}

const LIFECYCLE: Columns<Row> = {
  "Last active": (row) => <Time at={lastActive(row)} otherwise="no record" />,
  "End date": ({ name, person }) => person && <EndDate person={person} label={name} />,
};

const ADMINISTRATOR: Columns<Row> = {
  Name: (row) => <Name {...row} />,
  Groups: ({ entity }) => <GroupLinks names={entity?.groups ?? []} />,
  Access: ({ entity, users }) =>
    (entity || users.length > 0) && (
      <GrantList
        policies={[...new Set([...users.flatMap(({ grants }) => grants.policies), ...(entity?.effective_policies ?? [])])]}
        roles={users.flatMap(({ grants }) => grants.roles)}
      />
    ),
  "Second factor": ({ entity, users }) => (
    <>
      {entity?.profiles[0] &&
        (entity.profiles.every(({ mfa }) => mfa) ? <Badge tone="good">proved</Badge> : <span class="muted">not proved</span>)}
      {users.map((user) => (
        <SecondFactor key={user.name} {...user} />
      ))}
    </>
  ),
  ...LIFECYCLE,
  Actions: (row) => <Actions {...row} />,
};

const AUDITOR: Columns<Row> = {
  Name: ({ name, person }) => (
    <strong>
      <Person principal={person?.name ?? name} name={name} />
    </strong>
  ),
  State: ({ person }) => person && <Badge>{person.state}</Badge>,
  ...LIFECYCLE,
  Actions: ({ name, person }) => (
    <a class="button" aria-label={`Audit records of ${name}`} href={href("audit", { actor: person?.name })}>
      Audit records
    </a>
  ),
};

export function PeopleTable({ rows }: { rows: Row[] }) {
  const { may } = useViewer();
  return (
    <Table
      label="List of people"
      rows={rows}
      rowKey={({ name, entity, users, person }) => entity?.id ?? users[0]?.name ?? person?.name ?? name}
      empty={
        <Empty icon="access" title="Nobody was found">
          People appear when they are invited, or at their first login by single sign-on or LDAP.
        </Empty>
      }
      columns={may("identities") ? ADMINISTRATOR : AUDITOR}
    />
  );
}
