import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { api, change } from "../../api/client";
import { useViewer } from "../../api/session";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Choice } from "../../components/Form";
import { Table } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { sentence } from "../../lib/format";
import { href } from "../../lib/router";
import type { StoreCopy } from "./types";

const SIDES = ["Keep Holdfast's", "Keep the store's"] as const;

function effectOf(keepsOurs: boolean, { drift, direction, store }: StoreCopy): string {
  const isGone = drift === "deleted" || drift === "disabled";
  if (isGone && !keepsOurs) return "The secret is deleted in Holdfast too. You can restore it under Versions.";
  if (isGone)
    return direction === "push"
      ? `Holdfast writes its value to ${store} again.`
      : "The secret stays in Holdfast, and is no longer pulled.";
  const winner = keepsOurs ? "The value in Holdfast stays the current one" : `The value in ${store} becomes the current one`;
  return `${winner}. The other value is kept as an earlier version of the secret.`;
}

function ResolveDialog({ environment, copy }: { environment: string; copy: StoreCopy }) {
  const { path, store, detail, direction } = copy;
  const [side, setSide] = useState<(typeof SIDES)[number]>(SIDES[direction === "push" ? 0 : 1]);
  const keep = side === SIDES[0] ? "ours" : "theirs";
  const submit = () =>
    change("POST", api`/environments/${environment}/store-copies/resolve`, { path, store, keep }).then(
      () => `Resolving the drift of ${path}.`,
    );
  return (
    <FormDialog title={`Resolve the drift of ${path}`} submit="Resolve" environment={environment} onSubmit={submit}>
      <p>{sentence(detail)}</p>
      <Choice label="Value to keep" options={SIDES} value={side} onChange={setSide} />
      <p class="muted" aria-live="polite">
        {effectOf(keep === "ours", copy)}
      </p>
    </FormDialog>
  );
}

function RotateDialog({ environment, copy: { path, store } }: { environment: string; copy: StoreCopy }) {
  const submit = () =>
    change("POST", api`/environments/${environment}/store-copies/rotate`, { path }).then(
      () => `Asked ${store} to rotate ${path}.`,
    );
  return (
    <FormDialog title={`Have ${store} rotate ${path}?`} submit="Rotate" environment={environment} onSubmit={submit}>
      <p>
        The store creates the new value, and Holdfast pulls it. This works with AWS Secrets Manager and with Vault's static roles.
      </p>
    </FormDialog>
  );
}

function Action({ environment, copy }: { environment: string; copy: StoreCopy }) {
  const about = `${copy.path} in ${copy.store}`;
  const { may } = useViewer();
  if (!may("governance", environment) || !may("update", environment, copy.path)) return null;
  if (copy.state === "drift")
    return (
      may("read", environment, copy.path) && (
        <DialogButton label="Resolve" about={about}>
          <ResolveDialog environment={environment} copy={copy} />
        </DialogButton>
      )
    );
  if (copy.direction === "push" || copy.state !== "synced" || copy.rotating) return null;
  return (
    <DialogButton label="Rotate" about={about}>
      <RotateDialog environment={environment} copy={copy} />
    </DialogButton>
  );
}

export function CopyTable({
  label,
  environment,
  copies,
  empty,
}: {
  label: string;
  environment: string;
  copies: StoreCopy[];
  empty?: ComponentChildren;
}) {
  return (
    <Table
      label={label}
      rows={copies}
      rowKey={({ store, path }) => `${store} ${path}`}
      empty={empty}
      columns={{
        Secret: ({ path, direction, route }) => (
          <>
            <a href={href(`secrets/${environment}/${path}`)}>{path}</a>
            <small class="muted">
              {direction}ed by route {route}
            </small>
          </>
        ),
        "In the store": ({ store, remote_name }) => (
          <>
            <code>{remote_name}</code>
            <small class="muted">{store}</small>
          </>
        ),
        State: ({ state, stale, resolving, rotating, detail, error, rotation_error }) => (
          <>
            <span class="tags">
              <Badge>{resolving ? "resolving" : state}</Badge>
              {stale && <Badge>stale</Badge>}
              {rotating && <Badge>rotating</Badge>}
            </span>
            {[...new Set([detail, error, rotation_error])].map((text) => text && <small key={text}>{sentence(text)}</small>)}
          </>
        ),
        "Last synced": ({ version, synced_at }) => (
          <>
            {version > 0 && `v${version}, `}
            <Time at={synced_at} />
          </>
        ),
        Actions: (copy) => <Action environment={environment} copy={copy} />,
      }}
    />
  );
}
