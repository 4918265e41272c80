// oidc-provider with a login form. provider.py writes settings.json and accounts.json into the working directory.
// As by the library's default, the ID token has only `sub` and `amr`, and the other claims come from the userinfo endpoint.
import { generateKeyPairSync } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { text } from "node:stream/consumers";

const read = (file) => JSON.parse(readFileSync(file, "utf8"));
const settings = read("settings.json");
const { default: Provider } = await import(settings.library);

if (!existsSync("signing-key.json")) {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  writeFileSync("signing-key.json", JSON.stringify(privateKey.export({ format: "jwk" })));
}

const provider = new Provider(settings.issuer, {
  clients: [settings.client],
  jwks: { keys: [read("signing-key.json")] },
  claims: { openid: ["sub", "amr"], profile: ["name"], email: ["email", "email_verified"], groups: ["groups"] },
  pkce: { required: () => true },
  // The library's own pages load fonts from the internet.
  features: { devInteractions: { enabled: false }, rpInitiatedLogout: { enabled: false } },
  renderError(context, error) {
    context.body = error;
  },
  findAccount(_context, sub) {
    const account = read("accounts.json").find(({ subject }) => subject === sub);
    if (!account) return undefined;
    const { full_name: name, email, email_verified, groups } = account;
    return { accountId: sub, claims: () => ({ sub, name, email, email_verified, groups }) };
  },
});

const form = (notice) => `<!doctype html>
<html lang="en"><meta charset="utf-8"><title>Sign in to Example</title><link rel="icon" href="data:,">
<h1>Sign in to Example</h1><p role="alert">${notice}</p>
<form method="post">
  <label>User name <input name="login" required autofocus></label>
  <label>Password <input name="password" type="password" required></label>
  <button>Sign in</button>
</form>`;

async function signIn(request, response) {
  const show = (status, notice) => response.writeHead(status, { "content-type": "text/html" }).end(form(notice));
  const { params } = await provider.interactionDetails(request, response);
  if (request.method !== "POST") return show(200, "");
  const fields = new URLSearchParams(await text(request));
  const account = read("accounts.json").find(({ name }) => name === fields.get("login"));
  if (!account || fields.get("password") !== settings.password) return show(401, "Wrong user name or password.");

  // A company's own application needs no consent.
  const grant = new provider.Grant({ accountId: account.subject, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  const login = { accountId: account.subject, amr: account.amr };
  return provider.interactionFinished(request, response, { login, consent: { grantId: await grant.save() } });
}

const protocol = provider.callback();
createServer({ cert: readFileSync(settings.certificate), key: readFileSync(settings.key) }, (request, response) => {
  if (!request.url.startsWith("/interaction/")) protocol(request, response);
  else signIn(request, response).catch((error) => response.writeHead(400).end(String(error)));
}).listen(new URL(settings.issuer).port, "127.0.0.1");
