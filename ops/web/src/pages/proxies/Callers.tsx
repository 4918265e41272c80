import type { CredentialProxy } from "../../api/proxies";
import { useViewer } from "../../api/session";
import { Card, Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Table } from "../../components/Table";
import { Time } from "../../components/Text";
import { count, number } from "../../lib/format";
import { href } from "../../lib/router";

export function Callers({ environment, secret, callers, use_count }: CredentialProxy) {
  const mayAudit = useViewer().may("audit", environment);
  const records = href("audit", { environment, subject: secret, operation: "secret.use" });
  return (
    <Card
      title={mayAudit ? "Who has used it" : "Your use of it"}
      actions={mayAudit && <a href={records}>Audit records of the uses</a>}
    >
      <Table
        label="Callers"
        isNarrow
        rows={callers}
        rowKey={({ principal }) => principal}
        empty={
          <Empty icon="send" title={use_count === 0 ? "Nobody has used this proxy" : "No recent use to show"}>
            Every use is recorded before the request leaves the cluster.
          </Empty>
        }
        columns={{
          Caller: ({ principal, display_name }) => <Person principal={principal} name={display_name} />,
          Calls: (caller) => number(caller.use_count),
          "Last used": ({ last_used_at }) => <Time at={last_used_at} />,
        }}
      />
      {use_count > 0 && (
        <p class="muted footnote">
          {count(use_count, "call")} in all. A call uses the key, and does not reveal it.{" "}
          {mayAudit
            ? "This lists recent callers; the audit log has them all."
            : `Seeing other callers needs audit in ${environment}.`}
        </p>
      )}
    </Card>
  );
}
