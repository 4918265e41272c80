import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { random, ROOT } from "../support/cluster.js";
import { startCompany } from "../support/company.js";
import { cluster, scenario } from "../support/harness.js";
import { inspect, reveal } from "../support/team.js";

const MANUAL = readFileSync(join(ROOT, "ops/docs/use/web-ui.md"), "utf8");
const [DOCUMENTED_POLICY] = /^holdfast policy put sso-setup (.*\\\n)*.*$/m.exec(MANUAL);
const start = () =>
  startCompany(`${DOCUMENTED_POLICY}
    for name in sam sue; do holdfast user create $name --policy sso-setup --password-file "$PASSWORD_FILE"; done`);

const clientSecret = () => readFileSync(cluster.facts.client_secret_file, "utf8").trim();

async function setsUpSso(admin) {
  await admin.go("access/sso");
  await admin.click("Set up single sign-on");
  for (const uri of [`${cluster.url()}/ui/`, "http://localhost:8250/oidc/callback"]) await admin.sees(uri);
  await admin.fill({
    "Issuer URL": `${cluster.facts.provider_url}/nowhere`,
    "Client id": cluster.facts.client_id,
    "Client secret": clientSecret(),
  });
  await admin.click("Save");
  await admin.sees("Could not save the provider's settings");
  await admin.fill({ "Issuer URL": cluster.facts.provider_url, "Required claims": "groups=developers", Policies: "sre" });
  await admin.click("Save");
  await admin.sees("Could not save the role people");
  await inspect(admin, "sso-refused");
  await admin.submit("Save", { Policies: "" });
  const command = await admin.page.locator("dialog .command code").innerText();
  assert.equal(await admin.page.getByText("Done, with").count(), 0, "a failed attempt has left a warning");
  await inspect(admin, "sso-ready");
  await admin.submit("Close");
  return command;
}

/** Asks for every entry of the environment `vault`, which also stores KV mounts, client secrets and bind passwords. */
async function readsNoSecret(user, kvValue) {
  const token = await cluster.logIn(user);
  const { entries } = await cluster.api("GET /environments/vault/secrets?recursive=true");
  const urls = ["/v1/team/db", "/v1/auth/oidc/config", "/v1/auth/ldap/config"];
  urls.push(...entries.map(({ path }) => `/api/v1/environments/vault/secrets/${path}`));
  async function readAll(options) {
    const responses = await Promise.all(urls.map((url) => cluster.send(`GET ${url}`, options)));
    return responses.map(({ data }) => data).join();
  }
  const [stored, shown] = [await readAll(), await readAll({ token })];
  const bindPassword = (await cluster.read("vault", "~directories/ldap")).password;
  for (const [name, secret] of Object.entries({ kvValue, clientSecret: clientSecret(), bindPassword })) {
    assert(stored.includes(secret), `${name} is not among the entries`);
    assert(!shown.includes(secret), `${user} can read ${name}`);
  }
}

async function signOn(tab, user) {
  await tab.go("secrets/development/app/key");
  await tab.click("Continue to your provider");
  await tab.sees("Sign in to Example");
  await tab.fill({ "User name": user, Password: cluster.password });
  await tab.click("Sign in");
}

async function findsPeopleByName(admin) {
  await admin.go("audit?actor=ana@example.org&operation=secret.read");
  await admin.row(/ana@example.org.*app\/key/);
  assert.match(await admin.page.locator("td bdi").first().getAttribute("title"), /^jwt\/oidc\.people\//);
  await admin.go("audit?actor=anna@example.org");
  await admin.sees("Not found");

  await admin.go("approvals/break-glass");
  await admin.click("New profile");
  const profile = { Name: "outage", Policies: "sre", Requesters: "cleo", Approvers: "ana@example.org, dan@example.org" };
  await admin.submit("Create", profile);
  await admin.row(/identity provider at oidc is down.*2 of .*ana@example.org/);
  await inspect(admin, "break-glass-by-name");
}

/** Colleagues state that these local users have no account at the new provider. */
async function confirmNoOwners(...names) {
  const tokens = [await cluster.logIn("sam"), await cluster.logIn("sue")];
  for (const name of names)
    for (const token of tokens) {
      const { unowned } = await cluster.api("POST /entity-duplicates/no-owner", { name }, { token });
      if (!unowned?.length) break;
    }
}

/** Accounts in the directory have the addresses of accounts at the provider. */
async function decidesAboutDuplicates(admin) {
  for (const name of ["ana-ldap", "dan-ldap"]) await cluster.sh(name, cluster.facts.people[name].login);
  await admin.go("access/users");
  await admin.sees("Likely duplicates");
  await inspect(admin, "duplicates");
  await admin.page.getByRole("button", { name: "Different people dan" }).click();
  await admin.submit("Confirm");
  await admin.page.getByRole("button", { name: "Same person ana" }).click();
  await admin.submit("Link");
  await admin.gone("Likely duplicates");
  await admin.go("access/entities");
  await admin.page.getByRole("link", { name: /^ana@example.org/ }).click();
  await admin.row(/Ana Example.*proved.*mfa/);
  await inspect(admin, "person");
  await admin.click("Offboard");
  await admin.row(/app\/key/);
  assert.equal(await admin.page.getByRole("link", { name: "app/key" }).count(), 1);
  await inspect(admin, "offboard-person");
}

scenario(
  "company: an administrator who can read no secret sets up single sign-on, and a colleague needs one command",
  async (open) => {
    const [kvValue, value] = [random(), random()];
    await cluster.api("POST /v1/sys/mounts/team", { type: "kv" });
    await cluster.api("POST /v1/team/db", { password: kvValue });
    await cluster.put("development", "app/key", value);
    const [sam, ada, ana] = [await open("sam"), await open("ada"), await open(null)];

    const command = await setsUpSso(sam);
    assert.equal(command, `holdfast login ${cluster.url()}`);
    await readsNoSecret("sam", kvValue);

    // Only a holder of a policy can grant it.
    await ada.go("access/sso");
    await ada.click("How to log in at oidc");
    await ada.click("Map a group to policies");
    await ada.submit("Create", { "Group at the provider": "developers", Policies: "developers" });

    await signOn(ana, "ana");
    assert.deepEqual(await reveal(ana), [value]);
    await ana.sees("ana@example.org");
    // The fixture's command differs from the dialog's only in a free port.
    const { login } = cluster.facts.people.dan;
    assert.equal(login.replace(/ --callback-port \d+$/, ""), command);
    assert.equal((await cluster.sh("dan", `${login} >&2; holdfast get -e development app/key`)).trim(), value);

    await confirmNoOwners("ada", "cleo");
    await findsPeopleByName(ada);
    await decidesAboutDuplicates(ada);
  },
  { needs: ["haproxy", "slapd"], start },
);
