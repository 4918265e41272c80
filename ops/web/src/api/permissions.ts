// Denied requests raise alerts, so pages do not probe. They read the caller's own rules, and skip what no rule could allow.
// The cluster decides every request. Where a rule has conditions, which only the cluster evaluates, pages offer the action.
import { api, get } from "./client";
import type { Environment, Policy, Role, Rule, Token } from "./types";

/** The internal environment in which the cluster stores the mounts, roles and settings of the Vault API. It is no stage. */
export const VAULT_ENVIRONMENT = "vault";

const KV_CAPABILITIES = ["read", "create", "update", "delete", "metadata"];

export interface Viewer {
  token: Token;
  environments: Environment[];
  /** Whether the rules can allow the capability, on this path or else on any. Without an environment, or with `*`, in the system scope. */
  may(capability: string, environment?: string, path?: string): boolean;
  /** Whether some rule allows a capability of the system scope on every name that starts with `prefix`. */
  mayUse(capability: string, prefix: string): boolean;
  /** Whether native rules can allow the capability on some name directly in a top-level folder, such as `proxy`. */
  mayInFolder(capability: string, environment: string, folder: string): boolean;
  /** Whether a listing of the environment is sure to be complete. The cluster leaves out the paths that the caller may not list. */
  listsAll(environment: string): boolean;
  /** Whether a listing is sure to contain this path if it exists. */
  lists(environment: string, path: string): boolean;
  /** Whether some rule allows reading this path, and none denies it. */
  reads(environment: string, path: string): boolean;
}

async function policiesOf(token: Token): Promise<Policy[] | "all"> {
  const roles = await Promise.all(token.roles.map((name) => get<Role>(api`/roles/${name}`).catch(() => null)));
  const names = new Set([
    ...token.policies,
    ...(token.identity_policies ?? []),
    ...roles.flatMap((role) => role?.policies ?? []),
  ]);
  if (names.has("root")) return "all";
  const policies = await Promise.all([...names].map((name) => get<Policy>(api`/policies/${name}`).catch(() => null)));
  return policies.filter((policy) => policy !== null);
}

/** In a rule, `+` is one segment and a final `*` is any text. */
export function matches(pattern: string, path: string): boolean {
  const [isOpen, wanted, found] = [pattern.endsWith("*"), pattern.replace(/\*$/, "").split("/"), path.split("/")];
  const fits = (segment: string, at: number) =>
    segment === "+" || (isOpen && at === wanted.length - 1 ? found[at]?.startsWith(segment) : found[at] === segment);
  return (isOpen ? found.length >= wanted.length : found.length === wanted.length) && wanted.every(fits);
}

const isUnconditional = ({ conditions }: Rule): boolean =>
  !Object.values(conditions ?? {})
    .flat()
    .some(Boolean);

/** The usual stages come first, in the order in which values are promoted. */
function stage(environment: Environment): number {
  if (environment.name === VAULT_ENVIRONMENT) return 4;
  const index = ["development", "staging", "production"].indexOf(environment.name);
  return index < 0 ? 3 : index;
}

export async function loadViewer(token: Token): Promise<Viewer> {
  const [policies, list] = await Promise.all([policiesOf(token), get<{ environments: Environment[] }>("/environments")]);
  const rules = policies === "all" ? policies : policies.flatMap((policy) => policy.rules);
  // The rules of a Vault policy only summarize it, and may leave out lines, so they rule out little.
  const summaries = new Set(policies === "all" ? [] : policies.flatMap((policy) => (policy.vault_text ? policy.rules : [])));
  const about = (capability: string, environment: string) =>
    rules === "all"
      ? []
      : rules.filter((rule) => rule.capabilities.includes(capability) && ["*", environment].includes(rule.environment));
  function may(capability: string, environment = "*", path?: string) {
    if (token.environments.length > 0 && !token.environments.includes(environment)) return false;
    const covers = (rule: Rule) => (path === undefined ? rule.path === "*" : matches(rule.path, path));
    const allows = (rule: Rule) => !rule.deny && (path === undefined || summaries.has(rule) || covers(rule));
    const denies = (rule: Rule) => rule.deny && !summaries.has(rule) && isUnconditional(rule) && covers(rule);
    const unsure = KV_CAPABILITIES.includes(capability) && environment !== VAULT_ENVIRONMENT ? [...summaries] : [];
    const relevant = [...about(capability, environment), ...unsure.filter((rule) => rule.environment === environment)];
    return rules === "all" || (relevant.some(allows) && !relevant.some(denies));
  }
  const mayUse = (capability: string, prefix: string) =>
    rules === "all" ||
    about(capability, "*").some(({ deny, path }) => !deny && path.endsWith("*") && prefix.startsWith(path.slice(0, -1)));
  function mayInFolder(capability: string, environment: string, folder: string) {
    const native = about(capability, environment).filter((rule) => !summaries.has(rule));
    const allows = ({ deny, path }: Rule) => !deny && matches(path, `${folder}/${path.split("/")[1] ?? "any"}`);
    const deniesAll = (rule: Rule) => rule.deny && isUnconditional(rule) && matches(rule.path, `${folder}/`);
    return may(capability, environment) && (rules === "all" || (native.some(allows) && !native.some(deniesAll)));
  }
  function listsAll(environment: string) {
    const listing = about("list", environment);
    return rules === "all" || (listing.some(({ path }) => path === "*") && !listing.some(({ deny }) => deny));
  }
  function lists(environment: string, path: string) {
    const matching = about("list", environment).filter((rule) => matches(rule.path, path));
    return listsAll(environment) || (matching.some(isUnconditional) && !matching.some(({ deny }) => deny));
  }
  function reads(environment: string, path: string) {
    const matching = about("read", environment).filter((rule) => matches(rule.path, path));
    return rules === "all" || (matching.length > 0 && !matching.some(({ deny }) => deny));
  }
  return {
    token,
    environments: list.environments.toSorted((a, b) => stage(a) - stage(b)),
    may,
    mayUse,
    mayInFolder,
    listsAll,
    lists,
    reads,
  };
}

/** Whether the token is a person's login, for which they can request policies. */
export const isPerson = ({ login, display_name }: Token): boolean => login === "password" || Boolean(display_name);

export const mayWrite = (may: Viewer["may"], environment: string): boolean =>
  may("create", environment) || may("update", environment);
