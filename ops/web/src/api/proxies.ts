// Credential proxies: a node adds a stored key to a caller's request, so that the caller uses the key without seeing it.
import { shell } from "../lib/format";
import { href } from "../lib/router";
import { api, get } from "./client";
import { VAULT_ENVIRONMENT, type Viewer } from "./permissions";

export interface CredentialProxy {
  environment: string;
  name: string;
  secret: string;
  field: string;
  url: string;
  allow: string[];
  /** `NAME` or `NAME: PREFIX`. Empty with `basic_user`. */
  header: string;
  basic_user: string;
  upstream_ca: string;
  variables: string[];
  url_variables: string[];
  /** 0 means no limit. */
  rate_limit: number;
  rate_window_ms: number;
  updated_at: string;
  owner: string;
  owner_state: string;
  paused: boolean;
  /** Why every call would be refused now. */
  blocked: string;
  caller_can_use: boolean;
  caller_can_read: boolean;
  use_count: number;
  last_used_at?: string;
  /** Empty in lists. */
  callers: { principal: string; display_name: string; use_count: number; last_used_at?: string }[];
}

type Name = Pick<CredentialProxy, "environment" | "name">;

const FOLDER = "proxy";
/** Each of these lets a user see a proxy. */
const CAPABILITIES = ["use", "metadata", "governance", "audit"];

/** Whether the rules can allow creating some proxy. */
export const mayCreateProxy = ({ may, mayInFolder }: Viewer, environment: string): boolean =>
  mayInFolder("governance", environment, FOLDER) && may("read", environment);

/** How policies and the audit log name a proxy. */
export const policyPath = (name: string): string => `${FOLDER}/${name}`;
export const proxyHref = ({ environment, name }: Name): string => href(`proxies/${environment}/${name}`);
export const runCommand = ({ environment, name }: Name): string => shell`holdfast run --proxy ${environment}:${name} -- COMMAND`;

/** Whether the rules can allow seeing the named proxy, or else any. */
export function maySeeProxies({ may, mayInFolder }: Viewer, environment: string, name?: string): boolean {
  const allows = (capability: string) =>
    mayInFolder(capability, environment, FOLDER) && (!name || may(capability, environment, policyPath(name)));
  return environment !== VAULT_ENVIRONMENT && CAPABILITIES.some(allows);
}

export const listProxies = async (environment: string): Promise<CredentialProxy[]> =>
  (await get<{ proxies: CredentialProxy[] }>(api`/environments/${environment}/proxies`)).proxies;

/** For pages about something else, which must not cause a denial. */
export const visibleProxies = async (viewer: Viewer, environment: string): Promise<CredentialProxy[]> =>
  maySeeProxies(viewer, environment) ? listProxies(environment) : [];
