import { useEffect } from "preact/hooks";
import { api, call, get, ignoreStatus, refresh } from "../../api/client";
import { useViewer } from "../../api/session";
import { warn } from "../../api/warnings";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Card, Notice } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { count } from "../../lib/format";
import { asError, useQuery } from "../../lib/hooks";
import { ExposureTable, mayStillWork, keyOf, placeOf, type ExposedValue, type ExposureList } from "../posture/Exposures";
import { hasAccessLeft, type Inventory } from "./inventory";

const ROTATION_POLL_MS = 3000;

async function load(principals: string[]): Promise<ExposureList> {
  // The inventory knows these logins, so 404 means that one has never made a request.
  const ask = (login: string) => get<ExposureList>(api`/exposures?person=${login}`).catch(ignoreStatus(404));
  const lists = (await Promise.all(principals.map(ask))).flatMap((list) => (list ? [list] : []));
  return {
    exposures: [...new Map(lists.flatMap(({ exposures }) => exposures).map((entry) => [keyOf(entry), entry])).values()],
    coverage: lists.find(({ coverage }) => !coverage?.complete)?.coverage,
  };
}

/** Warns only about unexpected failures. The checklist already says which values need a person. */
async function rotate(name: string, rotatable: ExposedValue[]): Promise<string> {
  const [started, failures] = [new Set<string>(), new Map<string, string>()];
  for (const { environment, cause } of new Map(rotatable.map((one) => [`${one.environment} ${one.cause}`, one])).values()) {
    const login = cause.slice(cause.indexOf(":") + 1);
    const body = { seen_by: login, offboarding: true, reason: `offboarding of ${name}` };
    try {
      const { paths, refused } = await call<{ paths: string[]; refused: { path: string; why: string }[] }>(
        "POST",
        api`/environments/${environment}/rotations`,
        { body },
      );
      for (const path of paths) started.add(`${environment}:${path}`);
      for (const { path, why } of refused)
        failures.set(`${environment}:${path}`, `${environment}:${path} was not rotated: ${why}`);
    } catch (error) {
      failures.set(environment, `The request for ${environment} failed: ${asError(error).message}`);
    }
  }
  const left = rotatable.filter((one) => !started.has(placeOf(one)));
  warn("offboarding", [...new Set(left.flatMap((one) => failures.get(placeOf(one)) ?? failures.get(one.environment) ?? []))]);
  refresh();
  return `Started ${count(started.size, "rotation")}.`;
}

function Values({ inventory, list }: { inventory: Inventory; list: ExposureList }) {
  const open = list.exposures.filter(({ state }) => ["open", "known", "rotating"].includes(state));
  const { may } = useViewer();
  const rotatable = open.filter(
    ({ state, manual_reason, environment, path }) =>
      path && state !== "rotating" && !manual_reason && may("update", environment, path),
  );
  const unrevoked = list.exposures.filter(mayStillWork).length;
  // A rotation may have ended between the verdict and the list.
  const isVerdictStale = open.length === 0 && !!inventory.verdict?.open.some(({ id }) => id === "secrets");
  const isRotating = isVerdictStale || open.some(({ state }) => state === "rotating");
  useEffect(() => {
    // Every request is an audit record, so only a visible tab polls, and only during a rotation.
    const timer = isRotating ? setInterval(() => document.hidden || refresh(), ROTATION_POLL_MS) : undefined;
    return () => clearInterval(timer);
  }, [isRotating]);
  return (
    <div class="stack">
      {inventory.verdict?.complete && (
        <Notice tone="good" title="This offboarding is complete">
          {unrevoked > 0 && <p>Holdfast did not see the old value revoked for {count(unrevoked, "entry", "entries")} below.</p>}
        </Notice>
      )}
      <ExposureTable {...list} />
      <p class="muted">A key that they only used through a proxy is not listed: they did not see it, so it needs no rotation.</p>
      {rotatable.length > 0 && (
        <div class="actions">
          <DialogButton label="Rotate these secrets">
            <FormDialog
              title={`Rotate what ${inventory.display_name || inventory.name} knows?`}
              submit="Rotate"
              isDangerous
              onSubmit={() => rotate(inventory.name, rotatable)}
            >
              <p>
                Values that Holdfast cannot replace, such as a provider's API key, stay open until you replace them or sign them
                off.
              </p>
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
}

function Contents(inventory: Inventory) {
  const query = useQuery(inventory.principals.join(), () => load(inventory.principals));
  return <Loaded query={query}>{(list) => <Values inventory={inventory} list={list} />}</Loaded>;
}

export function Checklist(inventory: Inventory) {
  return (
    <Card title="What they have read or entered">
      <Requires capability="audit">
        <Contents {...inventory} />
      </Requires>
    </Card>
  );
}
