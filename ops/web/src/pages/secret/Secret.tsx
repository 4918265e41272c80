import { api, ApiError, change } from "../../api/client";
import { useViewer } from "../../api/session";
import type { History, Secret } from "../../api/types";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Field, type FormValues } from "../../components/Form";
import { Card, Facts, Page, Tabs } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { Tags, Time } from "../../components/Text";
import { shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { SecretRotation } from "../rotation/SecretRotation";
import { CopyNotices, SecretCopies, useCopies } from "../stores/SecretCopies";
import { Readers } from "./Readers";
import { ValueCard } from "./ValueCard";
import { Versions } from "./Versions";
import { WhoMayRead } from "./WhoMayRead";
import { SECRET_TYPES, WriteDialog } from "./WriteDialog";

interface Place {
  environment: string;
  path: string;
}

const TABS = ["Value", "Versions", "Readers", "Rotation", "Copies", "Access"];

function MetadataDialog({ environment, secret }: { environment: string; secret: Secret }) {
  async function submit(form: FormValues) {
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
    await change("PUT", api`/environments/${environment}/metadata/${secret.path}`, metadata);
    return "Saved the details.";
  }
  return (
    <FormDialog title="Edit details" submit="Save" environment={environment} onSubmit={submit}>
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
    </FormDialog>
  );
}

function Details({ environment, secret }: { environment: string; secret: Secret }) {
  const custom = Object.entries(secret.custom).map(([name, value]) => `${name}=${value}`);
  return (
    <Card
      title="Details"
      actions={
        <DialogButton label="Edit details">
          <MetadataDialog environment={environment} secret={secret} />
        </DialogButton>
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

function DeleteDialog({ environment, path, version }: Place & { version: number }) {
  async function submit() {
    const { warning } = await change<{ warning?: string }>(
      "DELETE",
      api`/environments/${environment}/secrets/${path}?versions=${version}`,
    );
    return `Deleted v${version}. ${warning ?? ""}`;
  }
  return (
    <FormDialog title={`Delete ${path}?`} submit="Delete" environment={environment} isDangerous onSubmit={submit}>
      <p>Programs can no longer read v{version}. You can restore it under Versions.</p>
    </FormDialog>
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
      <Details environment={environment} secret={history.secret} />
    </>
  );
}

export function SecretPage({ environment, path, tab }: Place & { tab: string }) {
  // A user may be allowed to read a value without being allowed to list its history.
  const { may } = useViewer();
  const history = useQuery<History>(may("list", environment) ? api`/environments/${environment}/history/${path}` : null);
  const isListDenied = history.error instanceof ApiError && history.error.status === 403;
  const mayList = may("list", environment) && !(isListDenied && may("read", environment));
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
    "secret get";
  const command =
    tab === "access"
      ? shell`holdfast policy explain read ${environment} ${path}`
      : `holdfast ${verb} ${shell`${path} -e ${environment}`}`;
  const actions = secret && !isPulled && (
    <>
      {!secret.deleted && (
        <DialogButton label="Delete">
          <DeleteDialog environment={environment} path={path} version={secret.newest_version} />
        </DialogButton>
      )}
      <DialogButton label="New version" kind="primary">
        <WriteDialog
          environment={environment}
          path={path}
          base={history.data?.versions.find(({ version }) => version === secret.newest_version)}
        />
      </DialogButton>
    </>
  );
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
          <Tabs
            label="Secret"
            current={tab}
            items={TABS.map((name) => [name, href(`secrets/${environment}/${path}`, { tab: name.toLowerCase() })])}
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
        <Requires capability="read" environment={environment}>
          <ValueCard environment={environment} path={path} />
          <p class="muted">Its details and versions are hidden, because you may not list this path.</p>
        </Requires>
      )}
    </Page>
  );
}
