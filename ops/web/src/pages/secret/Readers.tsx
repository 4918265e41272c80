import { api } from "../../api/client";
import { CoverageNotice, type Coverage } from "../../components/Coverage";
import { Card, Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table, type Columns } from "../../components/Table";
import { Badge, Time } from "../../components/Text";
import { number } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";

interface Reader {
  principal: string;
  display_name: string;
  /** Absent for callers that were refused. */
  version?: number;
  count: number;
  last_at?: string;
}

interface ReaderLists {
  readers: Reader[];
  refused: Reader[];
  /** They used it through a proxy, and did not see it. */
  users: Reader[];
  newest_version: number;
  coverage: Coverage;
}

const principalOf: Columns<Reader>[string] = ({ principal, display_name }) => (
  <Person principal={principal} name={display_name} />
);

function Users({ users }: ReaderLists) {
  return (
    <Card title="Who has used it">
      <p class="muted">They called a proxy, and did not see the value that way.</p>
      <Table
        label="Users through a proxy"
        isNarrow
        rows={users}
        empty={null}
        columns={{
          Principal: principalOf,
          Version: ({ version }) => `v${version}`,
          Calls: ({ count }) => number(count),
          "Last used": ({ last_at }) => <Time at={last_at} />,
        }}
      />
    </Card>
  );
}

export function Readers({ environment, path }: { environment: string; path: string }) {
  const query = useQuery<ReaderLists>(api`/environments/${environment}/readers/${path}?exclude_promotions=true`);
  return (
    <>
      <Card
        title="Who has read it"
        actions={<a href={href("audit", { environment, subject: path })}>Audit records of this path</a>}
      >
        <Loaded query={query}>
          {({ readers, refused, newest_version, coverage }) => (
            <>
              <Table
                label="Readers"
                isNarrow
                rows={[...readers, ...refused]}
                empty={
                  <Empty icon="eye" title={coverage.complete ? "Nobody has read this secret" : "No read was found"}>
                    Every read is recorded before the value leaves the cluster.
                  </Empty>
                }
                columns={{
                  Principal: principalOf,
                  Version: ({ version }) =>
                    version ? (
                      <>
                        v{version} {version < newest_version && <Badge tone="warn">outdated</Badge>}
                      </>
                    ) : (
                      <Badge>denied</Badge>
                    ),
                  Requests: ({ count }) => number(count),
                  Last: ({ last_at }) => <Time at={last_at} />,
                }}
              />
              <CoverageNotice coverage={coverage} />
            </>
          )}
        </Loaded>
      </Card>
      {query.data?.users[0] && <Users {...query.data} />}
    </>
  );
}
