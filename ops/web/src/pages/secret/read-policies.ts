// Which policies would let the user read a secret. Only those who may list policies can know for sure.
import { get } from "../../api/client";
import { matches, type Viewer } from "../../api/permissions";
import type { Policy, Rule } from "../../api/types";
import { shell } from "../../lib/format";
import type { Place } from "./SecretDialogs";

export type ReadPolicy = Pick<Policy, "name" | "rules">;

/** The starter policies for one environment, as in proto/text/src/starters.rs. A cluster may lack them, or have changed them. */
const STARTERS: ReadPolicy[] = ["development", "staging", "production"].map((environment) => ({
  name: `application-${environment}`,
  rules: [{ environment, path: "app/*", capabilities: ["read", "list"], deny: false }],
}));

function allowsReading({ rules }: ReadPolicy, { environment, path }: Place): boolean {
  const relevant = rules.filter(
    (rule) => rule.capabilities.includes("read") && ["*", environment].includes(rule.environment) && matches(rule.path, path),
  );
  return relevant.length > 0 && !relevant.some(({ deny }) => deny);
}

/** A rough measure of how much a policy allows: each capability counts, and more so with a wildcard. */
function breadthOf({ rules }: ReadPolicy): number {
  const reach = ({ environment, path }: Rule) =>
    (environment === "*" ? 10 : 1) * (path === "*" ? 100 : /[*+]/.test(path) ? 10 : 1);
  return rules.reduce((sum, rule) => sum + (rule.deny ? 0 : rule.capabilities.length * reach(rule)), 0);
}

export const listsPolicies = ({ mayUse }: Viewer): boolean => mayUse("policies", "");

/** The policies to ask for, the narrowest first. */
export async function findReadPolicies(viewer: Viewer, place: Place): Promise<ReadPolicy[]> {
  const known = listsPolicies(viewer) ? (await get<{ policies: Policy[] }>("/policies")).policies : STARTERS;
  const unhelpful = ["root", ...viewer.token.policies, ...(viewer.token.identity_policies ?? [])];
  return known
    .filter((policy) => !unhelpful.includes(policy.name) && allowsReading(policy, place))
    .toSorted((a, b) => breadthOf(a) - breadthOf(b));
}

/** At most 63 characters. The random end keeps the command from replacing a policy that someone else holds. */
export function newPolicyName(path: string): string {
  const words = path.toLowerCase().replaceAll(/[^a-z\d]+/g, "-");
  return `read-${words.slice(0, 50)}-${crypto.randomUUID().slice(0, 6)}`;
}

/** Temporary access of one person to one secret. */
export type ReadGrant = Place & { to: string; ttl: string };

export const grantCommand = ({ environment, path, to, ttl }: ReadGrant, policy: string): string =>
  shell`holdfast policy put ${policy} --allow ${`${environment}:${path}:read`} && ` +
  shell`holdfast policy grant ${policy} --to ${to} --duration ${ttl}`;
