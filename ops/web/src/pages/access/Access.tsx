import { useViewer } from "../../api/session";
import { Page, Tabs } from "../../components/Layout";
import { Requires } from "../../components/Problem";
import { Groups } from "../identity/Groups";
import { AccessInventory } from "./AccessInventory";
import { Machines } from "./Machines";
import { PeopleList } from "./PeopleList";
import { Policies, Roles } from "./Policies";
import { Sso } from "./Sso";
import { Tokens } from "./Tokens";

const SECTIONS = [
  { name: "People", command: "holdfast user list --all", capability: "identities", List: PeopleList },
  { name: "Machines", command: "holdfast machine list", capability: "identities", List: Machines },
  { name: "Groups", command: "holdfast group list", capability: "identities", List: Groups },
  { name: "Tokens", command: "holdfast token list", capability: "tokens", List: Tokens },
  { name: "Roles", command: "holdfast role list", capability: "policies", List: Roles },
  { name: "Policies", command: "holdfast policy list", capability: "policies", List: Policies },
  { name: "SSO", command: "holdfast sso get", capability: "identities", List: Sso },
  { name: "Inventory", command: "holdfast audit access", capability: "audit", List: AccessInventory },
] as const;

type Section = (typeof SECTIONS)[number];

export function Access({ tab, query }: { tab?: string; query: URLSearchParams }) {
  const { may } = useViewer();
  // Auditors can read the list of people, but start at the inventory.
  const needs = ({ name, capability }: Section) => (name === "People" && !may(capability) && may("audit") ? "audit" : capability);
  const allowed = SECTIONS.filter((other) => may(needs(other)));
  const start = SECTIONS.find(({ capability }) => may(capability)) ?? SECTIONS[0];
  const wanted = tab === "users" || tab === "entities" ? "people" : tab;
  const section = SECTIONS.find(({ name }) => name.toLowerCase() === wanted) ?? start;
  const { command, List } = section;
  const offered = SECTIONS.filter((other) => other === section || allowed.length === 0 || allowed.includes(other));
  return (
    <Page
      title="Access"
      summary="People and programs get policies, directly or through roles and groups. What no rule allows is denied."
      command={command}
    >
      <Tabs
        label="Access"
        current={section.name.toLowerCase()}
        items={offered.map(({ name }) => [name, `#/access/${name.toLowerCase()}`])}
      />
      <Requires capability={needs(section)}>
        <List query={query} />
      </Requires>
    </Page>
  );
}
