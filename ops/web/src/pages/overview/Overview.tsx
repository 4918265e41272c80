import { loadInbox } from "../../api/approvals";
import { collect } from "../../api/client";
import { VAULT_ENVIRONMENT } from "../../api/permissions";
import { useViewer } from "../../api/session";
import type { AuditRecord } from "../../api/types";
import { HealthCard } from "../../components/HealthCard";
import { Card, Page } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded, Problem } from "../../components/Problem";
import { isProduction, number } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { ActivityChart } from "./ActivityChart";
import { Attention } from "./Attention";
import { AuditStart } from "./AuditStart";
import { Checklist } from "./Checklist";
import { CliSetup } from "./CliSetup";
import { WaitingForYou, YourRequests } from "./Requests";
import { rolesOf } from "./roles";
import { YourFolders } from "./YourFolders";
import { YourProxies } from "./YourProxies";

function EnvironmentTiles() {
  const { environments } = useViewer();
  const counts = useQuery<{ environments: { name: string; secrets: number }[] }>("/environments").data?.environments;
  return (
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
  );
}

function Activity() {
  const records = useQuery("/audit/records?limit=1000", collect<AuditRecord>);
  return (
    <Card title="Activity" actions={<a href="#/audit">Open the audit log</a>}>
      <Loaded query={records}>{(data) => <ActivityChart records={data} />}</Loaded>
    </Card>
  );
}

export function Overview() {
  const viewer = useViewer();
  const { token } = viewer;
  const { isDeveloper, isApprover, isAuditor, isOperator } = rolesOf(viewer);
  const { data: inbox, error } = useQuery("inbox", loadInbox);
  // Approving a break-glass request needs no permission, and neither does making one.
  const showsWaiting = isApprover || inbox?.items.some(({ actionable }) => actionable);
  const showsOwn =
    (isDeveloper && !isOperator) || inbox?.outcomes[0] || inbox?.items.some(({ requester }) => requester === token.principal);
  return (
    <Page
      title="Overview"
      summary={
        <>
          Logged in as <Person principal={token.principal} name={token.display_name} />
        </>
      }
      command={isOperator ? "holdfast cluster health" : "holdfast approvals"}
    >
      <EnvironmentTiles />
      <div class="two-columns">
        <div class="stack">
          <Checklist />
          <Problem error={error} />
          {inbox && showsWaiting && <WaitingForYou {...inbox} />}
          {isDeveloper && !isOperator && <YourFolders />}
          {!isOperator && <YourProxies />}
          <Attention hidesIfEmpty={!isOperator && !isAuditor && (isDeveloper || isApprover)} />
          {isDeveloper && isOperator && <YourFolders />}
          {isOperator && <YourProxies />}
          {isAuditor && <Activity />}
        </div>
        <div class="stack">
          {isOperator && <HealthCard />}
          {inbox && showsOwn && <YourRequests {...inbox} />}
          {isAuditor && <AuditStart />}
          {isDeveloper && <CliSetup />}
        </div>
      </div>
    </Page>
  );
}
