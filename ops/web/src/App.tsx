import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { rejections } from "./api/client";
import { expire, session, ViewerContext } from "./api/session";
import { dismissWarnings } from "./api/warnings";
import { closeDialog } from "./components/Dialog";
import { Empty, Page } from "./components/Layout";
import { Shell } from "./components/Shell";
import { Toast } from "./components/Toast";
import { route, type Route } from "./lib/router";
import { Access } from "./pages/access/Access";
import { PolicyEditor } from "./pages/access/PolicyEditor";
import { Account } from "./pages/account/Account";
import { Alerts } from "./pages/Alerts";
import { ApiReference } from "./pages/ApiReference";
import { Approvals } from "./pages/approvals/Approvals";
import { BreakGlass } from "./pages/approvals/BreakGlass";
import { ChangeRequestPage } from "./pages/approvals/ChangeRequest";
import { PromotionPage } from "./pages/approvals/Promotion";
import { Audit } from "./pages/audit/Audit";
import { Proofs } from "./pages/audit/Proofs";
import { Reports } from "./pages/audit/Reports";
import { Streams } from "./pages/audit/Streams";
import { Cluster } from "./pages/Cluster";
import { EntityPage } from "./pages/identity/Entity";
import { GroupPage } from "./pages/identity/Group";
import { Leases } from "./pages/Leases";
import { Invitation } from "./pages/links/Invitation";
import { LinkPage } from "./pages/links/LinkPage";
import { SharedSecret } from "./pages/links/SharedSecret";
import { Entrance, NeedsHttps } from "./pages/login/Entrance";
import { LoginAgain } from "./pages/login/LoginAgain";
import { Offboarding } from "./pages/offboarding/Offboarding";
import { Overview } from "./pages/overview/Overview";
import { Pipelines } from "./pages/pipelines/Pipelines";
import { RunPage } from "./pages/pipelines/Run";
import { AccessReview } from "./pages/posture/AccessReview";
import { CyclePage } from "./pages/posture/Cycle";
import { Cycles } from "./pages/posture/Cycles";
import { Expiry } from "./pages/posture/Expiry";
import { Exposures } from "./pages/posture/Exposures";
import { Findings } from "./pages/posture/Findings";
import { Protection } from "./pages/protection/Protection";
import { RotationPage } from "./pages/rotation/Rotation";
import { SecretPage } from "./pages/secret/Secret";
import { Compare } from "./pages/secrets/Compare";
import { Secrets } from "./pages/secrets/Secrets";
import { Snapshots } from "./pages/Snapshots";
import { RoutePage } from "./pages/stores/Route";
import { Stores } from "./pages/stores/Stores";

function CurrentPage({ segments: [page = "", second, ...rest], query }: Route) {
  const name = rest.join("/");
  switch (page) {
    case "":
    case "login":
      return <Overview />;
    case "secrets":
      if (second && name) return <SecretPage environment={second} path={name} tab={query.get("tab") ?? "value"} />;
      return <Secrets named={second} folder={query.get("folder") ?? ""} />;
    case "compare":
      return <Compare />;
    case "rotation":
      return <RotationPage named={second} />;
    case "leases":
      return <Leases named={second} />;
    case "stores":
      return second && name ? <RoutePage environment={second} name={name} /> : <Stores named={second} />;
    case "pipelines":
      return second === "runs" && name ? <RunPage id={name} from={query.get("from") ?? ""} /> : <Pipelines filters={query} />;
    case "approvals":
      if (!name) return <Approvals tab={second ?? "inbox"} />;
      if (second === "changes") return <ChangeRequestPage id={name} />;
      return second === "promotions" ? <PromotionPage id={name} /> : <BreakGlass id={name} />;
    case "access":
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
      if (second === "review") return <AccessReview />;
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

function Workspace() {
  const current = route.use();
  const path = current.segments.join("/");
  const rejected = rejections.use();
  const rejectedBefore = useRef(rejected);
  useLayoutEffect(() => {
    if (current.isByUser) dismissWarnings();
    // The Back button changes the page behind a dialog with unsaved work.
    if (current.isByUser && document.querySelector("dialog[data-unsaved]")) return;
    document.querySelector<HTMLDialogElement>("main dialog")?.close();
    closeDialog();
    scrollTo(0, 0);
    // As after loading a page, a screen reader continues at its heading.
    document.querySelector("h1")?.focus();
  }, [path]);
  useEffect(() => {
    if (rejected === rejectedBefore.current) return;
    rejectedBefore.current = rejected;
    void expire();
  }, [rejected]);
  return (
    <Shell>
      <CurrentPage key={path} {...current} />
    </Shell>
  );
}

function Screen() {
  const [
    current,
    {
      segments: [page],
    },
  ] = [session.use(), route.use()];
  if (!isSecureContext) return <NeedsHttps />;
  if (page === "invite") return <LinkPage title="Set up your account" Contents={Invitation} />;
  if (page === "share") return <LinkPage title="A secret was shared with you" Contents={SharedSecret} />;
  if (!("viewer" in current)) return <Entrance />;
  return (
    <ViewerContext.Provider value={current.viewer}>
      <div hidden={current.phase === "suspended"}>
        {/* Another user gets none of the unsaved work. */}
        <Workspace key={current.principal} />
      </div>
      {current.phase === "suspended" && <LoginAgain {...current} />}
    </ViewerContext.Provider>
  );
}

export function App() {
  return (
    <>
      <Screen />
      <Toast />
    </>
  );
}
