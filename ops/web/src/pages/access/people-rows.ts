// Merges users, entities and the list of people into one row for each person.
import { labelOf, type Entity } from "../../api/identity";
import type { ListedPerson } from "../../api/people";
import type { User } from "../../api/types";
import { loginsOf } from "../identity/parts";

export interface Row {
  name: string;
  entity?: Entity;
  /** Their logins with a password. */
  users: User[];
  /** Absent for programs and for entities without a login. */
  person?: ListedPerson;
}

/** An auditor has only `people`. */
export function rowsOf(users: User[], entities: Entity[], people: ListedPerson[]): Row[] {
  const byName = new Map(users.map((user) => [user.name, user]));
  const byEntity = new Map(people.map((person) => [person.entity, person]));
  const byLogin = new Map(people.flatMap((person) => person.logins.map((login) => [login, person])));
  const withEntity = entities.map((entity) => ({
    name: labelOf(entity),
    entity,
    users: entity.aliases.flatMap(({ principals }) => principals).flatMap((name) => byName.get(name) ?? []),
    person: byEntity.get(entity.name),
  }));
  const linked = new Set(withEntity.flatMap((row) => row.users));
  const unlinked = users
    .filter((user) => !linked.has(user))
    .map((user) => ({ name: user.name, users: [user], person: byLogin.get(user.name) }));
  const shown = new Set([...withEntity, ...unlinked].map(({ person }) => person));
  const others = people
    .filter((person) => !shown.has(person))
    .map((person) => ({ name: person.display_name || person.name, users: [], person }));
  return [...withEntity, ...unlinked, ...others].sort((a, b) => a.name.localeCompare(b.name));
}

export const isProgram = ({ entity, users }: Row): boolean =>
  entity !== undefined && entity.aliases.length > 0 && !entity.display_name && users.length === 0;

export const searchable = ({ name, entity, person }: Row): string[] => [
  name,
  ...(person ? [person.state, ...person.logins] : []),
  ...(entity
    ? [entity.name, ...entity.profiles.flatMap(({ name, email }) => [name, email]), ...loginsOf(entity), ...entity.groups]
    : []),
];

export const lastActive = ({ entity, users, person }: Row): string | undefined =>
  [person?.last_active_at, ...[entity, ...users].map((login) => login?.last_used_at)].filter(Boolean).sort().at(-1);
