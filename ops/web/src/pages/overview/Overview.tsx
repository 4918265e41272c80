import { collect } from "../../api/client";
import { VAULT_ENVIRONMENT } from "../../api/permissions";
import { useViewer } from "../../api/session";
import type { AuditRecord } from "../../api/types";
import { HealthCard } from "../../components/HealthCard";
import { Card, Page } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { isProduction, number } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { ActivityChart } from "./ActivityChart";
import { Attention } from "./Attention";
import { Checklist } from "./Checklist";

export function Overview() {
  const { token, environments, may } = useViewer();
  const records = useQuery(may("audit") ? "/audit/records?limit=1000" : null, collect<AuditRecord>);
  const counts = useQuery<{ environments: { name: string; secrets: number }[] }>("/environments").data?.environments;
  return (
    <Page
      title="Overview"
      summary={
        <>
          Logged in as <Person principal={token.principal} name={token.display_name} />
        </>
      }
      command="holdfast cluster health"
    >
      <div class="tiles">
        {environments
          .filter(({ name }) => name !== VAULT_ENVIRONMENT)
          .map((environment) => counts?.find(({ name }) => name === environment.name) ?? environment)
          .map(({ name, secrets }) => (
            <a key={name} href={href(`secrets/${name}`)} class={`tile ${isProduction(name) ? "is-production" : ""}`}>
              <span>{name}</span>
              <strong>{number(secrets)}</strong>
              <span class="muted">{secrets === 1 ? "secret" : "secrets"}</span>
            </a>
          ))}
      </div>
      <div class="two-columns">
        <div class="stack">
          <Checklist />
          <Attention />
          {may("audit") && (
            <Card title="Activity" actions={<a href="#/audit">Open the audit log</a>}>
              <Loaded query={records}>{(data) => <ActivityChart records={data} />}</Loaded>
            </Card>
          )}
        </div>
        <HealthCard />
      </div>
    </Page>
  );
}
