import { DialogButton } from "../../components/Dialog";
import { Page, Tabs } from "../../components/Layout";
import { BreakGlassList } from "./BreakGlassList";
import { Inbox } from "./Inbox";
import { PlanDialog, Promotions } from "./Promotion";

const TABS: [string, string][] = [
  ["Inbox", "#/approvals"],
  ["Break-glass", "#/approvals/break-glass"],
  ["Promotions", "#/approvals/promotions"],
];

export function Approvals({ tab }: { tab: string }) {
  const command =
    { "break-glass": "holdfast break-glass list", promotions: "holdfast promote list" }[tab] ?? "holdfast approvals";
  const actions = tab === "promotions" && (
    <DialogButton label="Request promotion" kind="primary">
      <PlanDialog />
    </DialogButton>
  );
  return (
    <Page
      title="Approvals"
      summary="Changes and emergency access that need other people's consent."
      actions={actions}
      command={command}
    >
      <Tabs label="Approvals" items={TABS} current={tab} />
      {tab === "break-glass" ? <BreakGlassList /> : tab === "promotions" ? <Promotions /> : <Inbox />}
    </Page>
  );
}
