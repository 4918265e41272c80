// The pages outside daily work. They are built into admin.js, which is loaded when the first of them is opened.
import { Empty, Page } from "../components/Layout";
import type { Route } from "../lib/router";
import { Access } from "./access/Access";
import { GiveAccess } from "./access/GiveAccess";
import { PolicyEditor } from "./access/PolicyEditor";
import { Account } from "./account/Account";
import { Alerts } from "./Alerts";
import { ApiReference } from "./ApiReference";
import { Audit } from "./audit/Audit";
import { Proofs } from "./audit/Proofs";
import { Reports } from "./audit/Reports";
import { Streams } from "./audit/Streams";
import { Cluster } from "./Cluster";
import { EntityPage } from "./identity/Entity";
import { GroupPage } from "./identity/Group";
import { Leases } from "./Leases";
import { Offboarding } from "./offboarding/Offboarding";
import { Pipelines } from "./pipelines/Pipelines";
import { RunPage } from "./pipelines/Run";
import { CyclePage } from "./posture/Cycle";
import { Cycles } from "./posture/Cycles";
import { Expiry } from "./posture/Expiry";
import { Exposures } from "./posture/Exposures";
import { Findings } from "./posture/Findings";
import { Protection } from "./protection/Protection";
import { Proxies } from "./proxies/Proxies";
import { ProxyPage } from "./proxies/Proxy";
import { AccessReview } from "./reviews/AccessReview";
import { UnusedPermissions } from "./reviews/UnusedPermissions";
import { RotationPage } from "./rotation/Rotation";
import { Snapshots } from "./Snapshots";
import { RoutePage } from "./stores/Route";
import { Stores } from "./stores/Stores";

export function AdminPage({ segments: [page, second, ...rest], query }: Route) {
  const name = rest.join("/");
  switch (page) {
    case "rotation":
      return <RotationPage named={second} />;
    case "leases":
      return <Leases named={second} />;
    case "stores":
      return second && name ? <RoutePage environment={second} name={name} /> : <Stores named={second} />;
    case "proxies":
      return second && name ? <ProxyPage environment={second} name={name} /> : <Proxies named={second} />;
    case "pipelines":
      return second === "runs" && name ? <RunPage id={name} from={query.get("from") ?? ""} /> : <Pipelines filters={query} />;
    case "access":
      if (second === "give") return <GiveAccess query={query} />;
      if (second === "offboard" && name) return <Offboarding name={name} />;
      if (second === "groups" && name) return <GroupPage name={name} />;
      if (second === "entities" && name) return <EntityPage name={name} />;
      return second === "policies" && name ? (
        <PolicyEditor name={name} isNew={query.has("new")} />
      ) : (
        <Access tab={second} query={query} />
      );
    case "audit":
      if (second === "proofs") return <Proofs record={query.get("record") ?? ""} />;
      if (second === "reports") return <Reports query={query} />;
      return second === "streams" ? <Streams /> : <Audit filters={query} />;
    case "account":
      return <Account />;
    case "alerts":
      return <Alerts />;
    case "protection":
      return <Protection tab={second ?? "measures"} />;
    case "posture":
      if (second === "pdca") return name ? <CyclePage id={name} /> : <Cycles />;
      if (second === "review") return name === "unused" ? <UnusedPermissions /> : <AccessReview id={query.get("id") ?? ""} />;
      if (second === "exposures") return <Exposures />;
      return second === "expiry" ? <Expiry /> : <Findings query={query} />;
    case "cluster":
      return <Cluster />;
    case "snapshots":
      return <Snapshots />;
    case "api":
      return <ApiReference />;
    default:
      return (
        <Page title="Page not found" command="holdfast --help">
          <Empty icon="warning" title="There is no page at this address">
            <a href="#/">Go to the overview</a>
          </Empty>
        </Page>
      );
  }
}
