import { useState } from "preact/hooks";
import { api, change } from "../../api/client";
import { ActionButton, DialogButton, FormDialog } from "../../components/Dialog";
import { Checkbox, Choice, type FormValues } from "../../components/Form";
import { Card, Empty, Facts, Page } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Tags, Time } from "../../components/Text";
import { duration, shell } from "../../lib/format";
import { usePolled, useQuery } from "../../lib/hooks";
import { href, navigate, queryString } from "../../lib/router";
import { CopyTable } from "./CopyTable";
import { RouteDialog } from "./RouteDialog";
import { Counts, describeRoute, lagOf, pollMsOf } from "./RouteTable";
import { Breaker } from "./StoreTable";
import type { CopyPage, RouteStatus, Store, StoreRoute } from "./types";

const STATES = ["all", "synced", "pending", "drift", "failed", "kept"] as const;

const pathOf = ({ environment, name }: StoreRoute) => api`/environments/${environment}/routes/${name}`;

function DeleteDialog(route: StoreRoute) {
  async function submit(form: FormValues) {
    const { removing } = await change<{ removing: boolean }>(
      "DELETE",
      pathOf(route) + queryString({ remove_copies: form.has("remove") }),
    );
    navigate(href(`stores/${route.environment}`));
    return removing ? `The route ${route.name} is deleted once its copies are removed.` : `Deleted the route ${route.name}.`;
  }
  return (
    <FormDialog
      title={`Delete the route ${route.name}?`}
      submit="Delete"
      environment={route.environment}
      isDangerous
      onSubmit={submit}
    >
      <p>The secrets stay on both sides, but are no longer kept in sync.</p>
      {route.direction === "push" && (
        <Checkbox name="remove">Also delete the copies that Holdfast created and nobody has changed</Checkbox>
      )}
    </FormDialog>
  );
}

function Actions(route: StoreRoute) {
  const stores = useQuery<{ stores: Store[] }>(api`/environments/${route.environment}/stores`).data?.stores;
  const post = (verb: string, confirmation: string) => () => change("POST", `${pathOf(route)}/${verb}`).then(() => confirmation);
  return (
    <>
      {route.state === "active" && <ActionButton label="Scan now" run={post("check", "Requested a scan for drift.")} />}
      {route.state === "paused" ? (
        <ActionButton label="Resume" kind="primary" run={post("resume", "Resumed the route.")} />
      ) : (
        <ActionButton label="Pause" run={post("pause", "Paused the route.")} />
      )}
      {stores && (
        <DialogButton label="Edit">
          <RouteDialog environment={route.environment} stores={stores.map(({ name }) => name)} saved={route} />
        </DialogButton>
      )}
      <DialogButton label="Delete">
        <DeleteDialog {...route} />
      </DialogButton>
    </>
  );
}

function Summary({ route, state, active_store, stores }: RouteStatus) {
  return (
    <Card title={describeRoute(route)} actions={<Actions {...route} />}>
      <Facts
        items={{
          State: <Badge>{state}</Badge>,
          "Prefix in the store": route.remote_prefix === "/" ? "none" : <code>{route.remote_prefix}</code>,
          "Only this type": route.type,
          "Only with these tags": route.tags.length > 0 && <Tags items={route.tags} />,
          "Only this field": route.field,
          "Scans every": duration(route.every_ms),
          "On drift": route.on_drift,
          "Copy of a deleted secret": route.direction === "push" && route.on_delete,
          "Refuses reads after": route.stale_max_ms > 0 && duration(route.stale_max_ms),
        }}
      />
      <Table
        label="Stores of the route"
        rows={stores}
        empty={null}
        columns={{
          Store: ({ store }) => (
            <>
              <strong>{store}</strong>{" "}
              {route.direction === "pull" && stores.length > 1 && store === active_store && <Badge tone="info">active</Badge>}
            </>
          ),
          "Circuit breaker": ({ breaker, last_error }) => <Breaker state={breaker} error={last_error} />,
          Secrets: (progress) => (route.direction === "push" || progress.store === route.store) && <Counts {...progress} />,
          Lag: lagOf,
          "Last scan": ({ scanned_at }) => <Time at={scanned_at} />,
        }}
      />
    </Card>
  );
}

function Copies({ route, pollMs }: { route: StoreRoute; pollMs: number }) {
  const [{ state, cursor }, setPage] = useState<{ state: (typeof STATES)[number]; cursor?: string }>({ state: "all" });
  const filters = queryString({ prefix: route.prefix, state: state !== "all" && state, cursor });
  const query = usePolled<CopyPage>(api`/environments/${route.environment}/store-copies` + filters, () => pollMs);
  const next = query.data?.next_cursor;
  return (
    <Card
      title="Secrets"
      actions={<Choice label="State" options={STATES} value={state} onChange={(state) => setPage({ state })} />}
    >
      <Loaded query={query}>
        {({ copies }) => (
          <CopyTable
            label="Secrets of the route"
            environment={route.environment}
            copies={copies.filter((copy) => copy.route === route.name)}
            empty={<p class="muted">{next || cursor ? "None on this page." : "None."}</p>}
          />
        )}
      </Loaded>
      <div class="actions footnote">
        {cursor && (
          <button type="button" onClick={() => setPage({ state })}>
            First page
          </button>
        )}
        {next && (
          <button type="button" onClick={() => setPage({ state, cursor: next })}>
            Next page
          </button>
        )}
      </div>
    </Card>
  );
}

function Contents({ environment, name }: { environment: string; name: string }) {
  const query = usePolled<{ routes: RouteStatus[] }>(api`/environments/${environment}/route-status?name=${name}`, ({ routes }) =>
    pollMsOf(routes),
  );
  return (
    <Loaded query={query}>
      {({ routes: [status] }) =>
        status ? (
          <>
            <Summary {...status} />
            <Requires capability="list" environment={environment}>
              <Copies route={status.route} pollMs={pollMsOf([status])} />
            </Requires>
          </>
        ) : (
          <Empty icon="warning" title="There is no such route" />
        )
      }
    </Loaded>
  );
}

export function RoutePage({ environment, name }: { environment: string; name: string }) {
  return (
    <Page
      title={`Route ${name}`}
      environment={environment}
      crumbs={[["Stores", href(`stores/${environment}`)]]}
      command={shell`holdfast route status ${name} -e ${environment}`}
    >
      <Requires capability="governance" environment={environment}>
        <Contents environment={environment} name={name} />
      </Requires>
    </Page>
  );
}
