import { api, call, get, ignoreStatus } from "../../api/client";
import { warn } from "../../api/warnings";
import { CoverageNotice, type Coverage } from "../../components/Coverage";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Card, Empty, Notice } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { Table } from "../../components/Table";
import { EnvironmentBadge, Time } from "../../components/Text";
import { count } from "../../lib/format";
import { asError, useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { hasAccessLeft, type Inventory } from "./inventory";

interface Seen {
  /** The name that was asked about, which selects the same reads in a rotation. */
  principal: string;
  /** The logins whose reads were counted. */
  principals: string[];
  secrets: { principal: string; environment: string; path: string; version: number; last_at: string }[];
  coverage?: Coverage;
}

async function load(principals: string[]): Promise<Seen[]> {
  const seen: Seen[] = [];
  const isCovered = (login: string) => seen.some((one) => one.principals.includes(login));
  // A name without a slash covers all logins of the person, so it comes first.
  for (const principal of principals.toSorted((a, b) => Number(a.includes("/")) - Number(b.includes("/")))) {
    if (isCovered(principal)) continue;
    // The inventory knows this login, so 404 means that it has never made a request.
    const found = await get<Seen>(api`/audit/seen?principal=${principal}`).catch(ignoreStatus(404));
    if (found) seen.push({ ...found, principal, secrets: found.secrets.filter((read) => !isCovered(read.principal)) });
  }
  return seen;
}

/** Rotates what Holdfast can replace, and warns about each secret that it cannot. */
async function rotate(name: string, seen: Seen[]): Promise<string> {
  const [started, refusals] = [new Set<string>(), new Map<string, string>()];
  for (const { principal, secrets } of seen) {
    for (const environment of new Set(secrets.map((secret) => secret.environment))) {
      const body = { seen_by: principal, replaceable_only: true, reason: `offboarding of ${name}` };
      const { paths, refused } = await call<{ paths: string[]; refused: { path: string; why: string }[] }>(
        "POST",
        api`/environments/${environment}/rotations`,
        { body },
      ).catch((error: unknown) => ({
        paths: [],
        refused: secrets
          .filter((secret) => secret.environment === environment)
          .map(({ path }) => ({ path, why: asError(error).message })),
      }));
      for (const path of paths) started.add(`${environment}:${path}`);
      for (const { path, why } of refused) refusals.set(`${environment}:${path}`, why);
    }
  }
  warn(
    "offboarding",
    [...refusals].filter(([place]) => !started.has(place)).map(([place, why]) => `${place} was not rotated: ${why}`),
  );
  return `Started ${count(started.size, "rotation")}.`;
}

function Reads(inventory: Inventory) {
  const query = useQuery(inventory.principals.join(), () => load(inventory.principals));
  return (
    <Loaded query={query}>
      {(seen) => {
        const secrets = seen.flatMap((one) => one.secrets);
        return (
          <div class="stack">
            <Table
              label="Secrets that they have read"
              rows={secrets}
              empty={<Empty icon="eye" title="No read was found" />}
              columns={{
                Secret: ({ environment, path }) => <a href={href(`secrets/${environment}/${path}`)}>{path}</a>,
                Environment: ({ environment }) => <EnvironmentBadge name={environment} />,
                Version: ({ version }) => `v${version}`,
                "Last read": ({ last_at }) => <Time at={last_at} />,
              }}
            />
            <CoverageNotice coverage={(seen.find(({ coverage }) => !coverage?.complete) ?? seen[0])?.coverage} />
            {secrets.length > 0 && (
              <div class="actions">
                <DialogButton label="Rotate these secrets">
                  <FormDialog
                    title={`Rotate what ${inventory.display_name || inventory.name} has read?`}
                    submit="Rotate"
                    isDangerous
                    onSubmit={() => rotate(inventory.name, seen)}
                  >
                    <p>Values that Holdfast cannot replace, such as a provider's API key, are listed afterwards.</p>
                    {hasAccessLeft(inventory) && (
                      <Notice tone="warn" title="They could still get the new values">
                        <p>Revoke, pause or transfer their active items first.</p>
                      </Notice>
                    )}
                  </FormDialog>
                </DialogButton>
              </div>
            )}
          </div>
        );
      }}
    </Loaded>
  );
}

export function SeenSecrets(inventory: Inventory) {
  return (
    <Card title="What they have read">
      <Requires capability="audit">
        <Reads {...inventory} />
      </Requires>
    </Card>
  );
}
