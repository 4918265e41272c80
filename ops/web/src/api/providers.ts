// Single sign-on is an OIDC mount of the Vault API, with a default role.
import { nodeUrl, publicLink } from "./address";
import { api, ApiError, exchange, ignoreStatus } from "./client";
import { authUrl, mountPath } from "./logins";

export type Claims = Record<string, unknown>;

export interface Provider {
  mount: string;
  /** Whether clients without a token are told about it. */
  isListed: boolean;
  /** The caller may not read its settings. */
  isDenied?: boolean;
  config?: { oidc_discovery_url: string; oidc_discovery_ca_pem?: string; oidc_client_id: string; default_role: string };
  role?: {
    user_claim: string;
    groups_claim?: string;
    oidc_scopes?: string[];
    bound_claims?: Claims;
    mfa_claims?: Claims;
    allowed_redirect_uris?: string[];
    token_policies?: string[];
  };
}

interface Mount {
  type: string;
  config: { listing_visibility?: string };
}

/** Where `holdfast login` and Vault's command line receive the provider's response. */
export const CLI_REDIRECT = "http://localhost:8250/oidc/callback";

export const mountEntry = (mount: string): string => mountPath(mount).replace("/v1/", "/v1/sys/");
export const rolePath = (mount: string, role: string): string => mountPath(mount) + api`/role/${role}`;
export const redirectUris = (): string[] => [publicLink(), nodeUrl("/ui/"), CLI_REDIRECT];

/** The data at a path of the Vault API, if there is any. */
async function read<T>(url: string): Promise<T | undefined> {
  return (await exchange<{ data: T }>("GET", url).catch(ignoreStatus(404)))?.data;
}

async function loadProvider(mount: string, { config: tuning }: Mount): Promise<Provider> {
  const known = { mount, isListed: tuning.listing_visibility === "unauth" };
  try {
    const config = await read<Provider["config"]>(`${mountPath(mount)}/config`);
    const role = config?.default_role ? await read<Provider["role"]>(rolePath(mount, config.default_role)) : undefined;
    return { ...known, config, role };
  } catch (error) {
    if (error instanceof ApiError && error.status === 403) return { ...known, isDenied: true };
    throw error;
  }
}

export async function loadProviders(): Promise<Provider[]> {
  const mounts = Object.entries((await read<Record<string, Mount>>("/v1/sys/auth")) ?? {});
  return Promise.all(
    mounts.filter(([, { type }]) => type === "oidc").map(([path, mount]) => loadProvider(path.slice(0, -1), mount)),
  );
}

/** A refused role can be stored without taking effect. Only the start of a login shows that. */
export async function isBroken({ mount, role }: Provider): Promise<boolean> {
  const redirect = role?.allowed_redirect_uris?.[0];
  return redirect !== undefined && (await authUrl(mount, { redirect_uri: redirect }).catch(() => undefined)) === "";
}
