import { Page, Tabs } from "../../components/Layout";
import { Requires } from "../../components/Problem";
import { Entities } from "../identity/Entities";
import { Groups } from "../identity/Groups";
import { Machines } from "./Machines";
import { Policies, Roles } from "./Policies";
import { Tokens } from "./Tokens";
import { Users } from "./Users";

const SECTIONS = [
  { name: "Users", command: "user", capability: "identities", List: Users },
  { name: "Machines", command: "machine", capability: "identities", List: Machines },
  { name: "Entities", command: "entity", capability: "identities", List: Entities },
  { name: "Groups", command: "group", capability: "identities", List: Groups },
  { name: "Tokens", command: "token", capability: "tokens", List: Tokens },
  { name: "Roles", command: "role", capability: "policies", List: Roles },
  { name: "Policies", command: "policy", capability: "policies", List: Policies },
] as const;

export function Access({ tab }: { tab: string }) {
  const { command, capability, List } = SECTIONS.find(({ name }) => name.toLowerCase() === tab) ?? SECTIONS[0];
  return (
    <Page
      title="Access"
      summary="People and programs get policies, directly or through roles and groups. What no rule allows is denied."
      command={`holdfast ${command} list`}
    >
      <Tabs label="Access" current={tab} items={SECTIONS.map(({ name }) => [name, `#/access/${name.toLowerCase()}`])} />
      <Requires capability={capability}>
        <List />
      </Requires>
    </Page>
  );
}
