import { useMemo, useState } from "preact/hooks";
import type { ChangeRequest, ChangeRule } from "../../api/change-requests";
import { mayWrite } from "../../api/permissions";
import { useViewer } from "../../api/session";
import type { Secret } from "../../api/types";
import { DialogButton } from "../../components/Dialog";
import { EnvironmentSwitch, useEnvironment } from "../../components/Environments";
import { Checkbox, Filter } from "../../components/Form";
import { Empty, Notice, Page } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { VirtualTable } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { count, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { WriteDialog } from "../secret/WriteDialog";
import { BatchDialog } from "./BatchDialog";
import { DownloadDialog } from "./DownloadDialog";
import { FolderTree } from "./FolderTree";
import { ImportDialog } from "./ImportDialog";
import { matcher, useListing } from "./listing";
import { OpenDialog } from "./OpenDialog";

const PENDING_SHOWN = 5;

function Name({ environment, secret, mark }: { environment: string; secret: Secret; mark?: string | false }) {
  const split = secret.path.lastIndexOf("/") + 1;
  return (
    <>
      <a class="path" href={href(`secrets/${environment}/${secret.path}`)}>
        <span class="muted">{secret.path.slice(0, split)}</span>
        {secret.path.slice(split)}
      </a>
      <small class="muted">
        {mark && <Badge>{mark}</Badge>} {secret.description}
      </small>
    </>
  );
}

/** The protected folders, and the open requests for secrets in `folder`. */
function useProtection(environment: string, folder: string) {
  const rules = useQuery<{ rules: ChangeRule[] }>("/change-rules").data?.rules;
  const requests = useQuery<{ requests: ChangeRequest[] }>("/changes?open_only=true").data?.requests;
  const isProtected = (path: string) => rules?.some((rule) => rule.environment === environment && path.startsWith(rule.folder));
  const pending =
    requests?.filter(
      (request) => request.environment === environment && request.items.some(({ path }) => path.startsWith(folder)),
    ) ?? [];
  const markOf = (path: string) =>
    pending.some(({ items }) => items.some((item) => item.path === path)) ? "pending" : isProtected(path) && "protected";
  return { isProtected, pending, markOf };
}

function Browser({ environment, folder }: { environment: string; folder: string }) {
  const [search, setSearch] = useState("");
  const [withDeleted, setWithDeleted] = useState(false);
  const { may } = useViewer();
  const listing = useListing(environment, withDeleted);
  const { isProtected, pending, markOf } = useProtection(environment, folder);
  const rows = useMemo(() => {
    const matches = matcher(search);
    if (!listing || (!search && !folder)) return listing?.entries ?? [];
    return listing.entries.filter((entry) => entry.secret.path.startsWith(folder) && matches(entry.searchText));
  }, [listing, search, folder]);
  const empty = search ? (
    <Empty icon="key" title="No secret matches">
      The search covers paths, descriptions, owners, types and tags, but never values.
    </Empty>
  ) : (
    <Empty
      icon="key"
      title="No secrets here yet"
      command={shell`holdfast secret put ${`${folder}db/password`} -e ${environment} --generate 32`}
    >
      Create one or import a .env file. Slashes in a name make folders.
    </Empty>
  );
  return (
    <Loaded query={{ data: listing, error: listing?.error }}>
      {({ root, state }) => (
        <div class="browser">
          <nav class="tree" aria-label="Folders">
            <FolderTree environment={environment} folder={root} path="" selected={folder} isProtected={isProtected} />
          </nav>
          <div class="card">
            <header>
              <Filter label="Search secrets" value={search} onInput={setSearch} />
              <Checkbox checked={withDeleted} onChange={setWithDeleted}>
                Show deleted
              </Checkbox>
              <span class="muted" role="status">
                {count(rows.length, "secret")}
                {{ loading: ", loading more", truncated: "; holdfast ls lists the rest", complete: "" }[state]}
              </span>
              {mayWrite(may, environment) && (
                <DialogButton label="Edit several">
                  <BatchDialog
                    environments={[environment]}
                    folder={folder}
                    list={() => rows.map(({ secret }) => [secret.path, [secret.deleted ? 0 : secret.newest_version]])}
                  />
                </DialogButton>
              )}
            </header>
            {pending.length > 0 && (
              <Notice tone="info" title={count(pending.length, "pending request")}>
                {pending.slice(0, PENDING_SHOWN).map(({ id, summary }) => (
                  <p key={id}>
                    <a href={href(`approvals/changes/${id}`)}>
                      #{id}, {summary}
                    </a>
                  </p>
                ))}
              </Notice>
            )}
            <VirtualTable
              label="Secrets"
              rows={rows}
              rowKey={({ secret }) => secret.path}
              resetKey={`${folder}\n${search}`}
              empty={empty}
              columns={{
                Name: ({ secret }) => <Name environment={environment} secret={secret} mark={markOf(secret.path)} />,
                Type: ({ secret }) => <Badge>{secret.deleted ? "deleted" : secret.type || "generic"}</Badge>,
                Version: ({ secret }) => `v${secret.newest_version}`,
                Changed: ({ secret }) => <Time at={secret.updated_at} />,
              }}
            />
          </div>
        </div>
      )}
    </Loaded>
  );
}

export function Secrets({ named, folder }: { named?: string; folder: string }) {
  const environment = useEnvironment(named);
  const { may, listsAll } = useViewer();
  const actions = (
    <>
      {["read", "update", "audit"].some((capability) => may(capability, environment)) && !listsAll(environment) && (
        <DialogButton label="Open by path">
          <OpenDialog environment={environment} />
        </DialogButton>
      )}
      {may("read", environment) && may("list", environment) && (
        <DialogButton label="Download .env">
          <DownloadDialog environment={environment} folder={folder} />
        </DialogButton>
      )}
      {mayWrite(may, environment) && (
        <DialogButton label="Import">
          <ImportDialog environment={environment} folder={folder} />
        </DialogButton>
      )}
      {may("promote", environment) && !may("create", environment, folder) && (
        <DialogButton label="Propose a value">
          <WriteDialog environment={environment} path={folder} isNew mustPropose />
        </DialogButton>
      )}
      {may("create", environment) && (
        <DialogButton label="New secret" icon="plus" kind="primary">
          <WriteDialog environment={environment} path={folder} isNew />
        </DialogButton>
      )}
    </>
  );
  return (
    <Page
      title="Secrets"
      environment={environment}
      actions={actions}
      command={shell`holdfast secret list -r -e ${environment}` + (folder && shell` ${folder}`)}
    >
      <EnvironmentSwitch page="secrets" current={environment} />
      <Requires capability="list" environment={environment}>
        <Browser environment={environment} folder={folder} />
      </Requires>
    </Page>
  );
}
