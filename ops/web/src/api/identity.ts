// Entities and groups.
import type { Names } from "../lib/names";
import { queryString } from "../lib/router";
import { api, ApiError, change, get, refresh } from "./client";

interface Item {
  name: string;
  id: string;
  policies: string[];
  metadata: Record<string, string>;
  version: number;
  created_at?: string;
  updated_at?: string;
}
/** A user as their identity provider describes them. */
interface LoginProfile {
  principal: string;
  provider: string;
  name: string;
  username: string;
  email: string;
  /** Absent if the provider does not say. */
  email_verified?: boolean;
  groups: string[];
  factors: string[];
  mfa: boolean;
  updated_at?: string;
}
export interface Entity extends Item {
  display_name: string;
  /** Only in lists. */
  last_used_at?: string;
  profiles: LoginProfile[];
  disabled: boolean;
  aliases: { id: string; mount: string; name: string; principals: string[] }[];
  groups: string[];
  effective_policies: string[];
}
export interface GroupAlias {
  name: string;
  issuer: string;
  mount: string;
}
export interface Group extends Item {
  /** Empty in lists. */
  members: string[];
  member_count: number;
  /** Who is behind the members with a generated name. */
  display_names: Names;
  subgroups: string[];
  parents: string[];
  external: boolean;
  alias?: GroupAlias;
}

interface Items {
  entities: Entity;
  groups: Group;
}
export type Collection = keyof Items;

export interface Listing<T> {
  items: T[];
  isComplete: boolean;
}

/** A first login creates an entity with such a name. */
export const isGenerated = (entity: string): boolean => /(^|\/)entity_[0-9a-f]+$/.test(entity);

/** The name that an administrator gave it, or else that of its person or its login. */
export const labelOf = ({ name, display_name, aliases }: Entity): string =>
  (isGenerated(name) && (display_name || aliases[0]?.name)) || name;

/** The names of entities and of their logins through providers. */
export const namesOf = (entities: Entity[]): Names =>
  Object.fromEntries(
    entities.flatMap((entity) => [
      [entity.name, labelOf(entity)],
      ...entity.profiles.map(({ principal }) => [principal, entity.display_name]),
    ]),
  );

const PAGES_MAX = 20;

/** Follows the cursor of a list whose pages have their items in `field`. */
export async function listPages<T, F extends string = string>(path: string, field: F): Promise<Listing<T>> {
  const items: T[] = [];
  let cursor = "";
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const page = await get<Record<F, T[]> & { next_cursor: string }>(path + queryString({ cursor }));
    items.push(...page[field]);
    cursor = page.next_cursor;
    if (!cursor) break;
  }
  return { items, isComplete: !cursor };
}

export const list = <C extends Collection>(collection: C): Promise<Listing<Items[C]>> => listPages(`/${collection}`, collection);

/** The fields that a write replaces. The provider decides the members of an external group. */
function writable(item: Entity | Group): object {
  const { policies, metadata } = item;
  if ("disabled" in item) return { policies, metadata, disabled: item.disabled };
  const { external, alias, members, subgroups } = item;
  return { policies, metadata, ...(external ? { external, alias } : { members, subgroups }) };
}

export async function create<C extends Collection>(collection: C, name: string, fields: Partial<Items[C]>): Promise<void> {
  try {
    await change("PUT", api`/${collection}/${name}`, { ...fields, if_version: 0 });
  } catch (error) {
    if (!(error instanceof ApiError && error.problem.reason === "conflict")) throw error;
    throw new Error(`${name} already exists. Choose another name.`, { cause: error });
  }
}

/** Changes some fields of the current version, and keeps the others. The cluster refuses it if another write comes between. */
export async function update<C extends Collection>(
  collection: C,
  name: string,
  edit: (current: Items[C]) => Partial<Items[C]>,
): Promise<void> {
  const current = await get<Items[C]>(api`/${collection}/${name}`);
  await change("PUT", api`/${collection}/${name}`, {
    ...writable({ ...current, ...edit(current) }),
    if_version: current.version,
  });
}

const isSame = (a: unknown, b: unknown) => JSON.stringify(a) === JSON.stringify(b);

/**
 * Saves the fields of a form that differ from `opened`, the item that filled the form. If someone else has changed one of them, the
 * first attempt fails and names their value, and the next one replaces it.
 */
export function formSaver<C extends Collection>(collection: C, opened: Items[C]) {
  let known = opened;
  return (form: Partial<Items[C]>) =>
    update(collection, opened.name, (current) => {
      const edited = (Object.keys(form) as (keyof Items[C] & string)[]).filter((field) => !isSame(form[field], opened[field]));
      const theirs = edited.filter((field) => !isSame(current[field], known[field]));
      known = current;
      if (theirs.length === 0) return Object.fromEntries(edited.map((field) => [field, form[field]])) as Partial<Items[C]>;
      refresh();
      const changes = theirs.map((field) => `${field} to ${JSON.stringify(current[field])}`).join(" and ");
      throw new Error(`Someone changed the ${changes} while you were editing. Saving again replaces that.`);
    });
}
