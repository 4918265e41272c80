import { api, ApiError, change, changes } from "../../api/client";
import { useViewer } from "../../api/session";
import type { History, Secret } from "../../api/types";
import { ChangeDialog, type Propose } from "../../components/ChangeDialog";
import { DialogButton } from "../../components/Dialog";
import { Field, type FormValues } from "../../components/Form";
import { Card, Facts, Page, Tabs } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { Tags, Time } from "../../components/Text";
import { shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { SecretProxies } from "../proxies/SecretProxies";
import { SecretRotation } from "../rotation/SecretRotation";
import { CopyNotices, SecretCopies, useCopies } from "../stores/SecretCopies";
import { AccessButton } from "./AccessDialog";
import { Readers } from "./Readers";
import { DeleteDialog, DestroyDialog, MoveDialog, type Place } from "./SecretDialogs";
import { ValueCard } from "./ValueCard";
import { Versions } from "./Versions";
import { WhoMayRead } from "./WhoMayRead";
import { SECRET_TYPES, WriteDialog } from "./WriteDialog";

const TABS = ["Value", "Versions", "Readers", "Rotation", "Copies", "Access"];

function MetadataDialog({ environment, secret }: { environment: string; secret: Secret }) {
  async function submit(form: FormValues, propose?: Propose) {
    const before = {
      description: secret.description,
      owner: secret.owner,
      type: secret.type || "generic",
      tags: secret.tags.join(", "),
    };
    // Only what was edited is sent, so that another person's change to the rest is kept.
    const edited = Object.entries(before).filter(([name, text]) => form.raw(name) !== text);
    if (edited.length === 0) return "Nothing was changed.";
    const metadata = Object.fromEntries(
      edited.map(([name]) => [
        name,
        name === "tags"
          ? form
              .text(name)
              .split(/\s*,\s*/)
              .filter(Boolean)
          : form.text(name),
      ]),
    );
    if (propose) return propose({ environment, items: [{ path: secret.path, metadata }] });
    await change("PUT", api`/environments/${environment}/metadata/${secret.path}`, metadata);
    return "Saved the details.";
  }
  return (
    <ChangeDialog title="Edit details" submit="Save" environment={environment} onSubmit={submit}>
      <Field label="Description" name="description" initial={secret.description} />
      <Field label="Owner" name="owner" initial={secret.owner} />
      <Field
        label="Type"
        name="type"
        options={SECRET_TYPES}
        initial={secret.type || "generic"}
        hint="The type decides when a version is due for rotation."
      />
      <Field label="Tags" name="tags" initial={secret.tags.join(", ")} hint="Separate them with commas." />
    </ChangeDialog>
  );
}

function Details({ environment, secret }: { environment: string; secret: Secret }) {
  const { may } = useViewer();
  const custom = Object.entries(secret.custom).map(([name, value]) => `${name}=${value}`);
  return (
    <Card
      title="Details"
      actions={
        may("metadata", environment, secret.path) && (
          <DialogButton label="Edit details">
            <MetadataDialog environment={environment} secret={secret} />
          </DialogButton>
        )
      }
    >
      <Facts
        items={{
          Type: secret.type || "generic",
          Owner: secret.owner,
          Tags: <Tags items={secret.tags} />,
          Created: <Time at={secret.created_at} />,
          Changed: <Time at={secret.updated_at} />,
          "Rotation due": secret.rotation_due_at && <Time at={secret.rotation_due_at} />,
          Expires: secret.expires_at && <Time at={secret.expires_at} />,
          "Custom metadata": custom.length > 0 && <Tags items={custom} />,
        }}
      />
    </Card>
  );
}

function Actions({ history, ...place }: Place & { history?: History }) {
  const viewer = useViewer();
  const may = (capability: string) => viewer.may(capability, place.environment, place.path);
  const newest = history?.versions.find(({ version }) => version === history.secret.newest_version);
  const isLive = (newest?.state ?? "live") === "live";
  return (
    <>
      {isLive && viewer.may("create", place.environment) && may("read") && may("delete") && (
        <DialogButton label="Rename or move">
          <MoveDialog {...place} />
        </DialogButton>
      )}
      {isLive && may("delete") && (
        <DialogButton label="Delete">
          <DeleteDialog {...place} version={newest?.version} />
        </DialogButton>
      )}
      {may("destroy") && !history?.versions.every(({ state }) => state === "destroyed") && (
        <DialogButton label="Destroy">
          <DestroyDialog {...place} />
        </DialogButton>
      )}
      {(may("update") || may("promote")) && (
        <DialogButton label={may("update") ? "New version" : "Propose a value"} kind="primary">
          <WriteDialog {...place} listed={newest} mustPropose={!may("update")} />
        </DialogButton>
      )}
    </>
  );
}

/** What a user sees who may not list the secret. */
function Unlisted({ tab, ...place }: Place & { tab: string }) {
  const { may } = useViewer();
  const mayAudit = may("audit", place.environment);
  const names = mayAudit ? [...(may("read", place.environment) ? ["Value"] : []), "Readers", "Access"] : ["Value"];
  const current = (names.find((name) => name.toLowerCase() === tab) ?? names[0] ?? "").toLowerCase();
  return (
    <>
      {mayAudit && <SecretTabs {...place} names={names} current={current} />}
      {current === "readers" && <Readers {...place} />}
      {current === "access" && <WhoMayRead {...place} />}
      {current === "value" && (
        <Requires capability="read" environment={place.environment} nextStep={<AccessButton {...place} />}>
          <ValueCard key={changes.get()} {...place} />
          <p class="muted">Its details and versions are hidden, because you may not list this path.</p>
        </Requires>
      )}
      {current === "value" && <SecretProxies {...place} />}
    </>
  );
}

function SecretTabs({ environment, path, names, current }: Place & { names: string[]; current: string }) {
  return (
    <Tabs
      label="Secret"
      current={current}
      items={names.map((name) => [name, href(`secrets/${environment}/${path}`, { tab: name.toLowerCase() })])}
    />
  );
}

function Tab({ environment, path, tab, history }: Place & { tab: string; history: History }) {
  const newest = history.versions.find(({ version }) => version === history.secret.newest_version);
  if (tab === "versions") return <Versions environment={environment} history={history} />;
  if (tab === "readers")
    return (
      <Requires capability="audit" environment={environment}>
        <Readers environment={environment} path={path} />
      </Requires>
    );
  if (tab === "rotation") return <SecretRotation environment={environment} path={path} />;
  if (tab === "access") return <WhoMayRead environment={environment} path={path} />;
  return (
    <>
      <ValueCard key={newest?.version} environment={environment} path={path} version={newest} />
      <SecretProxies environment={environment} path={path} />
      <Details environment={environment} secret={history.secret} />
    </>
  );
}

export function SecretPage({ environment, path, tab }: Place & { tab: string }) {
  // A user may be allowed to read a value without being allowed to list its history.
  const { may } = useViewer();
  const history = useQuery<History>(may("list", environment) ? api`/environments/${environment}/history/${path}` : null);
  const isListDenied = history.error instanceof ApiError && history.error.status === 403;
  const mayList =
    may("list", environment) && !(isListDenied && ["read", "update", "audit"].some((capability) => may(capability, environment)));
  const secret = history.data?.secret;
  const copies = useCopies(environment, path, secret !== undefined);
  const isPulled = copies.data?.some(({ direction }) => direction === "pull");
  const folders = path.split("/").slice(0, -1);
  const crumbs = [environment, ...folders].map((name, depth): [string, string] => [
    name,
    href(`secrets/${environment}`, {
      folder: folders
        .slice(0, depth)
        .map((part) => `${part}/`)
        .join(""),
    }),
  ]);
  const verb =
    { versions: "secret history", readers: "secret readers", rotation: "rotate status", copies: "route copies --prefix" }[tab] ??
    (may("read", environment) || !may("audit", environment) ? "secret get" : "secret readers");
  const command =
    tab === "access"
      ? shell`holdfast policy explain read ${environment} ${path}`
      : `holdfast ${verb} ${shell`${path} -e ${environment}`}`;
  const actions = (secret || !mayList) && !isPulled && <Actions environment={environment} path={path} history={history.data} />;
  return (
    <Page
      title={path}
      summary={secret?.description}
      environment={environment}
      crumbs={crumbs}
      actions={actions}
      command={command}
    >
      {mayList ? (
        <>
          <SecretTabs
            environment={environment}
            path={path}
            names={TABS.filter((name) => name !== "Readers" || may("audit", environment))}
            current={tab}
          />
          {tab === "value" && <CopyNotices environment={environment} copies={copies.data} />}
          <Loaded query={history}>
            {(data) =>
              tab === "copies" ? (
                <SecretCopies environment={environment} query={copies} />
              ) : (
                <Tab environment={environment} path={path} tab={tab} history={data} />
              )
            }
          </Loaded>
        </>
      ) : (
        <Unlisted environment={environment} path={path} tab={tab} />
      )}
    </Page>
  );
}
