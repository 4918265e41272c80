import { Empty } from "../../components/Layout";
import { Table } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { duration, number, shell } from "../../lib/format";
import { href } from "../../lib/router";
import type { RouteStatus, StoreProgress, StoreRoute } from "./types";

/** Every request is an audit record, so pages poll often only while work is under way. */
export function pollMsOf(routes: RouteStatus[]): number {
  const isBusy = ({ state, problems }: RouteStatus) =>
    state === "syncing" || state === "removing" || (state === "drift" && problems.some(({ resolving }) => resolving));
  return routes.some(isBusy) ? 2000 : 10_000;
}

export function describeRoute({ direction, prefix, store, backup }: StoreRoute): string {
  const folder = prefix || "all secrets";
  if (direction === "push") return `Pushes ${folder} to ${store}${backup && ` and ${backup}`}`;
  return `Pulls ${folder} from ${store}${backup && `, or from ${backup} while that is down`}`;
}

export function Counts({ synced, pending, drifted, failed }: StoreProgress) {
  const others = Object.entries({ pending, drifted, failed }).filter(([, amount]) => amount > 0);
  return <>{[["synced", synced] as const, ...others].map(([state, amount]) => `${number(amount)} ${state}`).join(", ")}</>;
}

export const lagOf = ({ lag_ms }: StoreProgress): string => (lag_ms < 1000 ? "none" : duration(lag_ms));

export function RouteTable({ environment, routes, store }: { environment: string; routes: RouteStatus[]; store: string }) {
  // A pull route counts its secrets at its first store only.
  const counted = ({ route, stores }: RouteStatus) => (route.direction === "pull" ? stores.slice(0, 1) : stores);
  return (
    <Table
      label="List of routes"
      rows={routes}
      rowKey={({ route }) => route.name}
      empty={
        <Empty
          icon="rotation"
          title="No routes yet"
          command={shell`holdfast route put NAME -e ${environment} --prefix app/ --to ${store}`}
        >
          A route pushes a folder to a store, or pulls it from there. It never overwrites a value without keeping it.
        </Empty>
      }
      columns={{
        Route: ({ route }) => (
          <>
            <a href={href(`stores/${environment}/${route.name}`)}>{route.name}</a>
            <small class="muted">{describeRoute(route)}</small>
          </>
        ),
        State: ({ state, active_store, warnings }) => (
          <>
            <Badge>{state}</Badge>
            {state === "failed-over" && <small>uses {active_store}</small>}
            {warnings.length > 0 && <small>{warnings.join("; ")}</small>}
          </>
        ),
        Secrets: (status) =>
          counted(status).map((progress, _, all) => (
            <div key={progress.store}>
              {all.length > 1 && <span class="muted">{progress.store}: </span>}
              <Counts {...progress} />
            </div>
          )),
        Lag: (status) => counted(status).map((progress) => <div key={progress.store}>{lagOf(progress)}</div>),
        "Last scan": (status) =>
          counted(status).map((progress) => (
            <div key={progress.store}>
              <Time at={progress.scanned_at} />
            </div>
          )),
      }}
    />
  );
}
