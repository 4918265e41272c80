// Single sign-on. The server has the steps of its set-up, and the defaults.
import { api, exchange, get, ignoreStatus } from "./client";

export interface SsoSettings {
  url: string;
  client_id: string;
  ca_pem: string;
  /** Empty until the set-up has stored the role. */
  role: string;
  user_claim: string;
  groups_claim: string;
  scopes: string[];
  required_claims: string[];
  mfa_claims: string[];
  policies: string[];
  /** Whether clients without a token are told about it. */
  listed: boolean;
  enabled: boolean;
}

export interface Provider {
  mount: string;
  /** Missing if the caller may not read them. */
  settings?: SsoSettings;
}

/** Where `holdfast login` and Vault's command line receive the provider's response. */
export const CLI_REDIRECT = "http://localhost:8250/oidc/callback";

export const ssoPath = (mount: string): string => api`/sso/${mount}`;

async function loadProvider(mount: string): Promise<Provider> {
  return { mount, settings: await get<SsoSettings>(ssoPath(mount)).catch(ignoreStatus(403)) };
}

export async function loadProviders(): Promise<Provider[]> {
  const { data } = await exchange<{ data: Record<string, { type: string }> }>("GET", "/v1/sys/auth");
  const mounts = Object.entries(data).filter(([, { type }]) => type === "oidc");
  return Promise.all(mounts.map(([path]) => loadProvider(path.slice(0, -1))));
}
