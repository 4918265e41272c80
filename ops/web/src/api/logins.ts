// The ways to obtain a token. LDAP and OIDC logins are served through the Vault API.
import { api, ApiError, call, exchange } from "./client";
import { logIn } from "./session";

const PENDING_SSO = "holdfast.sso";

const vault = <T>(method: string, path: string, body?: unknown) => exchange<T>(method, path, { body, isLogin: true });

/** The Vault API refuses a login in Vault's words, such as "the token is missing", which mean nothing on a login page. */
const explainRefusal =
  (advice: string) =>
  (error: unknown): never => {
    if (!(error instanceof ApiError) || ![400, 403, 404].includes(error.status)) throw error;
    throw new Error(`${advice}${error.status === 400 ? ` The server said: ${error.message}` : ""}`, { cause: error });
  };

/** A mount may be nested, such as `corp/ldap`. */
const mountPath = (mount: string) =>
  `/v1/auth/${mount
    .split("/")
    .filter(Boolean)
    .map((part) => api`${part}`)
    .join("/")}`;

/** The mounts that the cluster offers to clients without a token, by login method. */
export async function listedMounts(): Promise<Record<"SSO" | "LDAP", string[]>> {
  const { data } = await vault<{ data: { auth: Record<string, { type: string }> } }>("GET", "/v1/sys/internal/ui/mounts");
  const ofType = (wanted: string) =>
    Object.entries(data.auth).flatMap(([path, { type }]) => (type === wanted ? path.slice(0, -1) : []));
  return { SSO: ofType("oidc"), LDAP: ofType("ldap") };
}

export async function withPassword(user: string, password: string, code: string): Promise<void> {
  const { token } = await call<{ token: string }>("POST", "/login/password", { body: { user, password, code }, isLogin: true });
  await logIn(token, { isOwned: true });
}

export async function withLdap(mount: string, user: string, password: string): Promise<void> {
  const { auth } = await vault<{ auth: { client_token: string } }>("POST", mountPath(mount) + api`/login/${user}`, {
    password,
  }).catch(
    explainRefusal(
      `The LDAP login failed. Check the user name and password, and that LDAP is set up at the mount path ${mount}.`,
    ),
  );
  await logIn(auth.client_token, { isOwned: true });
}

/** The link of `holdfastd dev` is a wrapping token around a token. */
export async function withLink(link: string): Promise<void> {
  // Elsewhere, anyone could send a link that silently logs the recipient in as its author.
  if (!["127.0.0.1", "localhost", "[::1]"].includes(location.hostname)) throw new Error("Login links work only on localhost.");
  const { given } = await call<{ given?: unknown }>("POST", "/wrappings/unwrap", { body: { token: link }, isLogin: true });
  if (typeof given !== "string") throw new Error("This link contains no login.");
  await logIn(given, { isOwned: false });
}

/** Where a login continues at the provider. It is empty if the cluster starts none, and does not say why. */
async function authUrl(mount: string, body: object): Promise<string> {
  return (await vault<{ data: { auth_url: string } }>("POST", `${mountPath(mount)}/oidc/auth_url`, body)).data.auth_url;
}

/** Leaves for the identity provider, which sends the browser back to `/ui/`. */
export async function startSso(mount: string, role: string): Promise<void> {
  const [nonce, redirect] = [crypto.randomUUID(), location.origin + location.pathname];
  const body = { role, redirect_uri: redirect, client_nonce: nonce };
  const url = await authUrl(mount, body).catch(
    explainRefusal(`Single sign-on could not start. Check the role, and that OIDC is set up at the mount path ${mount}.`),
  );
  if (!/^https?:\/\//.test(url))
    throw new Error(
      `The server did not start the login: its role is not enabled, or does not allow the redirect URI ${redirect}. The server's log says which. An administrator fixes both by saving the provider again, under Access, SSO at this address.`,
    );
  sessionStorage.setItem(PENDING_SSO, JSON.stringify({ mount, nonce, page: location.hash.replace(/^#\/login.*/, "#/") }));
  location.assign(url);
}

/** Completes a single sign-on that this tab started, and returns the page on which it started. */
export async function finishSso(response: URLSearchParams): Promise<string> {
  const pending = sessionStorage.getItem(PENDING_SSO);
  sessionStorage.removeItem(PENDING_SSO);
  if (!pending) throw new Error("This single sign-on was not started in this tab. Start it again.");
  const { mount, nonce, page } = JSON.parse(pending) as { mount: string; nonce: string; page: string };
  const query = new URLSearchParams({ client_nonce: nonce });
  for (const name of ["state", "code", "error", "error_description"]) query.set(name, response.get(name) ?? "");
  const { auth } = await vault<{ auth: { client_token: string } }>("GET", `${mountPath(mount)}/oidc/callback?${query}`);
  await logIn(auth.client_token, { isOwned: true });
  return page;
}

/** Removes the fixed words with which the Vault API begins a failed login, because Vault's clients look for them. */
export const withoutVaultPrefix = (message: string): string => message.replace(/^\w+ login failed\. (.*? Cause: )?/, "");
