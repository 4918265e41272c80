import type { ComponentChildren } from "preact";
import { Page, Tabs } from "../../components/Layout";
import { Requires } from "../../components/Problem";

const TABS: [string, string][] = [
  ["Records", "#/audit"],
  ["Proofs", "#/audit/proofs"],
  ["Reports", "#/audit/reports"],
  ["Streams", "#/audit/streams"],
];

/** The frame of each tab of the audit log. */
export function AuditPage({
  tab,
  command,
  actions,
  children,
}: {
  tab: string;
  command: string;
  actions?: ComponentChildren;
  children: ComponentChildren;
}) {
  return (
    <Page
      title="Audit log"
      summary="Every request is recorded before it is answered, including reads and denials."
      actions={actions}
      command={command}
    >
      <Tabs label="Audit log" current={tab} items={TABS} />
      <Requires capability="audit">{children}</Requires>
    </Page>
  );
}
