// Whom an identity provider has reported as a leaver, and whose access it cannot end.
import { nodeUrl } from "../../api/address";
import { useViewer } from "../../api/session";
import { Card, Empty, Facts, Notice } from "../../components/Layout";
import { People, type Names } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Command, Time } from "../../components/Text";
import { count, number, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";

interface Leaver {
  user_name: string;
  reported_at?: string;
  /** Empty if no login matched. */
  logins: string[];
  has_access: boolean;
}
interface ScimMount {
  mount: string;
  /** Only a path, unless `http.public_url` is set. */
  url: string;
  /** Empty if the token has expired or was revoked. */
  token_accessor: string;
  token_expires_at?: string;
  user_count: number;
  last_write_at?: string;
  leavers: Leaver[];
  leaver_count: number;
  uncovered_logins: string[];
  uncovered_count: number;
  display_names: Names;
}

function LeaverState({ logins, has_access }: Leaver) {
  if (logins.length === 0) return <Badge>no matching login</Badge>;
  return has_access ? <Badge tone="warn">may still have access</Badge> : <Badge tone="good">ended</Badge>;
}

function Leavers({ mount, leavers, leaver_count }: ScimMount) {
  return (
    <div>
      <Table
        label={`Leavers at ${mount}`}
        rows={leavers}
        empty={<p class="muted">The provider has not reported a leaver.</p>}
        columns={{
          Leaver: ({ user_name }) => (
            <strong>
              <bdi>{user_name}</bdi>
            </strong>
          ),
          Reported: ({ reported_at }) => <Time at={reported_at} />,
          Access: (leaver) => <LeaverState {...leaver} />,
          Actions: ({ user_name, logins: [login] }) =>
            login && (
              <a class="button" aria-label={`Offboard ${user_name}`} href={href(`access/offboard/${login}`)}>
                Offboard
              </a>
            ),
        }}
      />
      {leaver_count > leavers.length && (
        <p class="muted footnote">
          These are the newest {number(leavers.length)} of {number(leaver_count)} leavers.
        </p>
      )}
    </div>
  );
}

function MountStatus(status: ScimMount) {
  const { mount, token_accessor, uncovered_logins, uncovered_count } = status;
  return (
    <Card title={`SCIM at ${mount}`}>
      <div class="stack">
        {!token_accessor && (
          <Notice tone="bad" title="The provider cannot report leavers">
            <p>Its token has expired or was revoked. Create a new one, and enter it at the provider.</p>
            <Command>{shell`holdfast scim enable ${mount}`}</Command>
          </Notice>
        )}
        <Facts
          items={{
            URL: <code>{status.url.startsWith("/") ? nodeUrl(status.url) : status.url}</code>,
            "Token expires": token_accessor && <Time at={status.token_expires_at} />,
            Users: number(status.user_count),
            "Last update": <Time at={status.last_write_at} />,
          }}
        />
        {uncovered_count > 0 && (
          <Notice tone="warn" title={`${count(uncovered_count, "login matches", "logins match")} no SCIM user`}>
            <p>
              The provider cannot end the access of <People principals={uncovered_logins} names={status.display_names} />
            </p>
            {uncovered_count > uncovered_logins.length && <p>Only the first {number(uncovered_logins.length)} are listed.</p>}
          </Notice>
        )}
        <Leavers {...status} />
      </div>
    </Card>
  );
}

export function Scim() {
  const isAllowed = useViewer().may("identities", "*", "scim/");
  const query = useQuery<{ mounts: ScimMount[] }>(isAllowed ? "/scim" : null);
  if (!isAllowed) return null;
  if (query.data?.mounts.length)
    return (
      <>
        {query.data.mounts.map((status) => (
          <MountStatus key={status.mount} {...status} />
        ))}
      </>
    );
  return (
    <Card title="SCIM">
      <Loaded query={query}>
        {() => (
          <Empty icon="access" title="SCIM is not enabled" command="holdfast scim enable oidc">
            With SCIM, your identity provider reports who has left, and their access ends at once.
          </Empty>
        )}
      </Loaded>
    </Card>
  );
}
