import { useViewer } from "../../api/session";
import { Page, Tabs } from "../../components/Layout";
import { BreakGlassList } from "./BreakGlassList";
import { ChangeRequests } from "./ChangeRequest";
import { ChangeRules } from "./ChangeRules";
import { Inbox } from "./Inbox";
import { PlanButton, Promotions } from "./Promotion";

const SECTIONS = [
  { name: "Inbox", command: "holdfast approvals", List: Inbox },
  { name: "Changes", command: "holdfast change list", List: ChangeRequests },
  { name: "Break-glass", command: "holdfast break-glass list", List: BreakGlassList },
  { name: "Promotions", command: "holdfast promote list", List: Promotions },
  { name: "Rules", command: "holdfast change rule list", List: ChangeRules },
] as const;

export function Approvals({ tab }: { tab: string }) {
  const { token } = useViewer();
  const { command, List } = SECTIONS.find(({ name }) => name.toLowerCase() === tab) ?? SECTIONS[0];
  return (
    <Page
      title="Approvals"
      summary="Changes and emergency access that need other people's consent."
      actions={tab === "promotions" && <PlanButton />}
      command={command}
    >
      <Tabs label="Approvals" items={SECTIONS.map(({ name }) => [name, `#/approvals/${name.toLowerCase()}`])} current={tab} />
      <List />
      {tab === "inbox" && <ChangeRequests by={token.principal} />}
    </Page>
  );
}
