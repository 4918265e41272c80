// The names that pickers offer. A denied request can raise an alert, so each list is requested only if the user's rules allow it.
import type { Option } from "../components/Picker";
import { get } from "./client";
import { isGenerated, labelOf, list, type Entity } from "./identity";
import type { Viewer } from "./permissions";

async function namesOf(collection: string, isAllowed: boolean): Promise<string[]> {
  if (!isAllowed) return [];
  const listing = await get<Record<string, { name: string }[]>>(`/${collection}`);
  return listing[collection]?.map(({ name }) => name) ?? [];
}

const plain = (names: string[], prefix = ""): Option[] => names.map((name) => ({ value: prefix + name }));

const policies = ({ mayUse }: Viewer) => namesOf("policies", mayUse("policies", ""));
const roles = ({ mayUse }: Viewer) => namesOf("roles", mayUse("policies", ""));
const users = ({ mayUse }: Viewer) => namesOf("users", mayUse("identities", ""));
const machines = ({ mayUse }: Viewer) => namesOf("machines", mayUse("identities", ""));
const entities = async ({ mayUse }: Viewer) => (mayUse("identities", "entity/") ? (await list("entities")).items : []);
const groups = async ({ mayUse }: Viewer) =>
  mayUse("identities", "group/") ? (await list("groups")).items.map(({ name }) => name) : [];

/** Two people can have the same display name, so a generated name is kept beside it where that happens. */
function entityOptions(all: Entity[], prefix = ""): Option[] {
  const uses = new Map<string, number>();
  for (const label of all.map(labelOf)) uses.set(label, (uses.get(label) ?? 0) + 1);
  return all.map((entity) => {
    const label = labelOf(entity);
    return {
      value: prefix + entity.name,
      label: isGenerated(entity.name) && uses.get(label) !== 1 ? `${label}, ${entity.name}` : label,
    };
  });
}

/** A login through a provider, by its email address if that is verified and nobody else's, or else by its principal. */
function providerLogins(all: Entity[]): Option[] {
  const profiles = all.flatMap((entity) => entity.profiles.map((profile) => ({ ...profile, shown: entity.display_name })));
  const uses = new Map<string, number>();
  for (const { email } of profiles) uses.set(email, (uses.get(email) ?? 0) + 1);
  return profiles.map(({ principal, email, email_verified, shown }) => ({
    value: email && email_verified && uses.get(email) === 1 ? email : principal,
    label: shown || principal,
  }));
}

const people = async (viewer: Viewer) => [...plain(await users(viewer)), ...providerLogins(await entities(viewer))];

/** Each source of names, in the form in which the API takes them. */
export const DIRECTORY = {
  // The policy root is granted only by someone who types it.
  policies: async (viewer) => plain((await policies(viewer)).filter((name) => name !== "root")),
  roles: async (viewer) => plain(await roles(viewer)),
  users: async (viewer) => plain(await users(viewer)),
  groups: async (viewer) => plain(await groups(viewer)),
  entities: async (viewer) => entityOptions(await entities(viewer)),
  people,
  approvers: async (viewer) => [...(await people(viewer)), ...plain(await groups(viewer), "group:")],
  requesters: async (viewer) => [
    ...(await people(viewer)),
    ...plain(await roles(viewer), "role:"),
    ...plain(await groups(viewer), "group:"),
  ],
  logins: async (viewer) => [...plain(await users(viewer)), ...plain(await machines(viewer), "machine/")],
  grantees: async (viewer) => [
    ...plain(await users(viewer), "user/"),
    ...entityOptions(await entities(viewer), "entity/"),
    ...plain(await groups(viewer), "group/"),
    ...plain(await machines(viewer), "machine/"),
  ],
} satisfies Record<string, (viewer: Viewer) => Promise<Option[]>>;
