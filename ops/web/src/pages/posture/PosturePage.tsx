import type { ComponentChildren } from "preact";
import { Page, Tabs } from "../../components/Layout";

const TABS: [string, string][] = [
  ["Findings", "#/posture"],
  ["Exposures", "#/posture/exposures"],
  ["Access review", "#/posture/review"],
  ["Expiry", "#/posture/expiry"],
  ["PDCA cycles", "#/posture/pdca"],
];

/** The frame of each tab of the posture. */
export function PosturePage({ tab, command, children }: { tab: string; command: string; children: ComponentChildren }) {
  return (
    <Page title="Posture" summary="What weakens the security of this cluster, and how to fix it." command={command}>
      <Tabs label="Posture" current={tab} items={TABS} />
      {children}
    </Page>
  );
}
