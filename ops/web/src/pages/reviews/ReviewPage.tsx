import type { ComponentChildren } from "preact";
import { Tabs } from "../../components/Layout";
import { Requires } from "../../components/Problem";
import { PosturePage } from "../posture/PosturePage";

const TABS: [string, string][] = [
  ["People and machines", "#/posture/review"],
  ["Unused permissions", "#/posture/review/unused"],
];

/** The frame of both parts of the access review. */
export function ReviewPage({ tab, command, children }: { tab: string; command: string; children: ComponentChildren }) {
  return (
    <PosturePage tab="access review" command={command}>
      <Tabs label="Access review" current={tab} items={TABS} />
      <Requires capability="audit">{children}</Requires>
    </PosturePage>
  );
}
