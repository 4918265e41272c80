// What the pages of entities and groups have in common.
import { api, call } from "../../api/client";
import type { Collection, Entity, Listing } from "../../api/identity";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Tags } from "../../components/Text";
import { number } from "../../lib/format";
import { href, navigate } from "../../lib/router";

/** The name is one segment, because it may contain slashes anywhere. */
export const pageOf = (collection: Collection, name: string): string => `#/access/${collection}/${encodeURIComponent(name)}`;

/** An entity that a login created has a generated name, so people know it by these. */
export const loginsOf = ({ aliases, profiles }: Entity): string[] =>
  aliases.map(({ name, mount, principals }) => {
    const profile = profiles.find(({ principal }) => principals.includes(principal));
    const known = profile?.username || profile?.email || name;
    return mount ? `${known} at ${mount}` : known;
  });

export const matches = (filter: string, texts: string[]): boolean =>
  texts.some((text) => text.toLowerCase().includes(filter.trim().toLowerCase()));

export function GroupLinks({ names }: { names: string[] }) {
  if (names.length === 0) return <span class="muted">none</span>;
  return (
    <span class="tags">
      {names.map((name) => (
        <a class="tag" key={name} href={pageOf("groups", name)}>
          {name}
        </a>
      ))}
    </span>
  );
}

export function metadataFact(metadata: Record<string, string>) {
  const pairs = Object.entries(metadata).map(([name, value]) => `${name}=${value}`);
  return pairs.length > 0 && <Tags items={pairs} />;
}

export function Truncation({ items, isComplete }: Listing<unknown>) {
  if (isComplete) return null;
  return <p class="muted footnote">Only the first {number(items.length)} were loaded. The command line lists all.</p>;
}

/** Returns to the list, because the deleted item has no page. */
export function DeleteAndLeave({
  collection,
  name,
  label = name,
  effect,
}: {
  collection: Collection;
  name: string;
  label?: string;
  effect: string;
}) {
  async function submit() {
    await call("DELETE", api`/${collection}/${name}`);
    navigate(href(`access/${collection}`));
    return `Deleted ${label}.`;
  }
  return (
    <DialogButton label="Delete">
      <FormDialog title={`Delete ${label}?`} submit="Delete" isDangerous onSubmit={submit}>
        <p>{effect}</p>
      </FormDialog>
    </DialogButton>
  );
}
