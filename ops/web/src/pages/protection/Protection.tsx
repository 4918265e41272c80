import { Page, Tabs } from "../../components/Layout";
import { Requires } from "../../components/Problem";
import { Canaries } from "./Canaries";
import { Measures } from "./Measures";
import { Rules } from "./Rules";

const SECTIONS = [
  { name: "Measures", command: "protect list", capability: "alerts", Contents: Measures },
  { name: "Rules", command: "detect rule list", capability: "alerts", Contents: Rules },
  { name: "Canaries", command: "detect canary list", capability: "governance", Contents: Canaries },
] as const;

export function Protection({ tab }: { tab: string }) {
  const { command, capability, Contents } = SECTIONS.find(({ name }) => name.toLowerCase() === tab) ?? SECTIONS[0];
  return (
    <Page
      title="Protection"
      summary="Rules find abuse in the audit log. Each raises an alert, and can impose a measure that ends by itself."
      command={`holdfast ${command}`}
    >
      <Tabs label="Protection" current={tab} items={SECTIONS.map(({ name }) => [name, `#/protection/${name.toLowerCase()}`])} />
      <Requires capability={capability}>
        <Contents />
      </Requires>
    </Page>
  );
}
