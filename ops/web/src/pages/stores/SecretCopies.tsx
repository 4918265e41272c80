// What a secret's page shows about other stores.
import { api, get } from "../../api/client";
import { Card, Empty, Notice } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Time } from "../../components/Text";
import { sentence, shell } from "../../lib/format";
import { usePolled, type Query } from "../../lib/hooks";
import { href, queryString } from "../../lib/router";
import { CopyTable } from "./CopyTable";
import type { CopyPage, StoreCopy } from "./types";

/** The listing is by prefix, so it also has secrets whose path only starts like this one. */
async function load(environment: string, path: string): Promise<StoreCopy[]> {
  const found: StoreCopy[] = [];
  for (let cursor = ""; ;) {
    const page = await get<CopyPage>(api`/environments/${environment}/store-copies` + queryString({ prefix: path, cursor }));
    found.push(...page.copies.filter((copy) => copy.path === path));
    cursor = page.next_cursor;
    if (!cursor) return found;
  }
}

export function useCopies(environment: string, path: string, isWanted: boolean): Query<StoreCopy[]> {
  const isBusy = ({ state, resolving, rotating }: StoreCopy) => state === "pending" || resolving !== "" || rotating;
  const pollMs = (copies: StoreCopy[]) => (copies.some(isBusy) ? 3000 : copies.length > 0 ? 15_000 : 0);
  return usePolled(isWanted ? `${environment} ${path}` : null, pollMs, () => load(environment, path));
}

/** Where a pulled value comes from, and when that store last confirmed it. */
export function SourceNotice({ store, confirmed_at, stale }: Pick<StoreCopy, "store" | "confirmed_at" | "stale">) {
  return (
    <Notice
      tone={stale ? "warn" : "info"}
      title={stale ? "This value may be out of date" : `This secret is pulled from ${store}`}
    >
      <p>
        {confirmed_at && (
          <>
            The store {store} last confirmed it <Time at={confirmed_at} />.{" "}
          </>
        )}
        It can be changed only there.
      </p>
    </Notice>
  );
}

export function CopyNotices({ environment, copies = [] }: { environment: string; copies?: StoreCopy[] }) {
  const source = copies.find(({ direction }) => direction === "pull");
  const troubled = copies.filter(({ state }) => state === "drift" || state === "failed");
  return (
    <>
      {source && <SourceNotice {...source} />}
      {troubled.map(({ store, path, detail, error }) => (
        <Notice key={store} tone="warn" title={`It is not in sync with ${store}`}>
          <p>
            {sentence(detail || error)} <a href={href(`secrets/${environment}/${path}`, { tab: "copies" })}>See its copies</a>
          </p>
        </Notice>
      ))}
    </>
  );
}

export function SecretCopies({ environment, query }: { environment: string; query: Query<StoreCopy[]> }) {
  const empty = (
    <Empty
      icon="cloud"
      title="No route has copied this secret"
      command={shell`holdfast route put NAME -e ${environment} --prefix FOLDER/ --to STORE`}
    >
      A route keeps a copy in Vault, AWS, Azure or Google, for services that can only read it there.
    </Empty>
  );
  return (
    <Card title="Copies in other stores">
      <Loaded query={query}>
        {(copies) => (
          <>
            <CopyTable label="List of copies" environment={environment} copies={copies} empty={empty} />
            {copies.length > 0 && <p class="muted footnote">Reads in those stores are not in Holdfast's audit log.</p>}
          </>
        )}
      </Loaded>
    </Card>
  );
}
