// The secrets of an environment, loaded page by page, with what the tree and the search need. It contains no values.
import { useEffect, useState } from "preact/hooks";
import { api, call, changes } from "../../api/client";
import type { Secret } from "../../api/types";
import { asError } from "../../lib/hooks";

export interface Entry {
  secret: Secret;
  /** Everything that the search looks at, in lower case. */
  searchText: string;
}

export interface Folder {
  secrets: number;
  children: Map<string, Folder>;
}

export interface Listing {
  entries: Entry[];
  root: Folder;
  state: "loading" | "complete" | "truncated";
  error?: Error;
}

/** Small enough to parse without a visible pause. */
const PAGE_SIZE = 2000;
export const SECRETS_MAX = 200_000;

const newFolder = (): Folder => ({ secrets: 0, children: new Map() });

function add({ entries, root }: Listing, secret: Secret): void {
  const searchText = [secret.path, secret.description, secret.owner, secret.type, ...secret.tags].join("\n").toLowerCase();
  entries.push({ secret, searchText });
  let folder = root;
  folder.secrets++;
  for (const name of secret.path.split("/").slice(0, -1)) {
    const child = folder.children.get(name) ?? newFolder();
    folder.children.set(name, child);
    folder = child;
    folder.secrets++;
  }
}

/** Calls `onPage` after each page. The entries and folders of one listing grow in place. */
export async function loadListing(
  environment: string,
  withDeleted: boolean,
  signal: AbortSignal,
  onPage: (listing: Listing) => void,
): Promise<void> {
  const listing: Listing = { entries: [], root: newFolder(), state: "loading" };
  const path = api`/environments/${environment}/secrets?recursive=true&limit=${PAGE_SIZE}&include_deleted=${String(withDeleted)}`;
  try {
    for (let cursor = ""; listing.state === "loading";) {
      const page = await call<{ entries: { secret: Secret }[]; next_cursor: string }>(
        "GET",
        `${path}&cursor=${encodeURIComponent(cursor)}`,
        { signal },
      );
      for (const { secret } of page.entries) add(listing, secret);
      cursor = page.next_cursor;
      listing.state = !cursor ? "complete" : listing.entries.length >= SECRETS_MAX ? "truncated" : "loading";
      onPage({ ...listing });
    }
  } catch (error) {
    if (!signal.aborted) onPage({ ...listing, error: asError(error) });
  }
}

export function useListing(environment: string, withDeleted: boolean): Listing | undefined {
  const [listing, setListing] = useState<Listing | undefined>(undefined);
  useEffect(() => {
    const loading = new AbortController();
    void loadListing(environment, withDeleted, loading.signal, setListing);
    return () => loading.abort();
  }, [environment, withDeleted, changes.use()]);
  return listing;
}

/** Matches text that contains every word of the search. */
export function matcher(search: string): (lowerCaseText: string) => boolean {
  const words = search.toLowerCase().split(/\s+/).filter(Boolean);
  return (text) => words.every((word) => text.includes(word));
}
