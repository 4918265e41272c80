import assert from "node:assert/strict";
import { scan, totp } from "../support/authenticator.js";
import { eventually, random } from "../support/cluster.js";
import { cluster } from "../support/harness.js";
import { startProvider } from "../support/oidc.js";
import { withPostgres } from "../support/postgres.js";
import {
  assertNotLogged,
  createSecret,
  inspect,
  invite,
  newPassword,
  reveal,
  role,
  submitPolicy,
  writePolicy,
} from "../support/team.js";

async function isWarnedOfATypo(admin) {
  await submitPolicy(admin, "contractor", "*:*:read,list", "!prod:*:read,list");
  await admin.sees(/would protect nothing: there is no environment prod;/);
  // An allow rule with the same typo is harmless, so it is stored.
  await admin.page.getByRole("group", { name: "Rule 2" }).getByText("Allow", { exact: true }).press("Enter");
  await admin.click("Save policy");
  await admin.sees(/^Version 1$/);
  await admin.page
    .getByRole("alert")
    .getByText(/\bprod\b/)
    .waitFor();
  await inspect(admin, "warning");
}

const isRotated = (admin, path) =>
  eventually(async () => {
    await admin.go("secrets/staging");
    await admin.click(path);
    return (await admin.page.getByText(/^v\d, written/).innerText()).startsWith("v2");
  });

async function rotatesInADatabase(admin, { address, owner, succeeds }) {
  const login = { username: "shop", password: random() };
  assert(succeeds(owner, `CREATE USER shop PASSWORD '${login.password}'`));
  await createSecret(admin, "staging", "db/owner", owner);
  await createSecret(admin, "staging", "db/shop", login);
  await admin.go("rotation/staging");
  await admin.click("New connection");
  await admin.fill({ Name: "shop-db", Address: address, "Admin secret": "db/owner" });
  await admin.page.getByLabel("Connect without TLS").check();
  await inspect(admin, "connection");
  await admin.submit("Test and save");
  await admin.click("Add schedule");
  await admin.page.getByLabel("Strategy").selectOption("graceful");
  await admin.submit("Add", { "Secret or folder": "db/shop", Connection: "shop-db" });
  await admin.click("Rotate now db/shop");
  await admin.submit("Rotate");
  await isRotated(admin, "db/shop");
  const [password] = await reveal(admin);
  assert.deepEqual([succeeds(login), succeeds({ ...login, password })], [false, true]);
}

/** Returns a recovery code. */
async function accept(user, link, password) {
  await user.page.goto(link);
  await user.fill({ ...newPassword(password), "One-time code": totp(await scan(user)) });
  await user.click("Save and log in");
  await user.sees("Save these recovery codes");
  const [code] = (await user.download("Download")).split("\n");
  await user.click("I have saved them");
  await user.sees("Logged in as ben");
  return code;
}

async function invitesAndResets(admin, ben) {
  const [first, second] = [random(), random()];
  const link = await invite(admin, "ben", "shop", { requiresTotp: true });
  await admin.row(/ben invited/);
  await inspect(admin, "users");
  // A preview that even runs the page's script.
  await ben.page.goto(link);
  await inspect(ben, "invitation");
  await ben.page.goto("about:blank");
  await accept(ben, link, first);
  assertNotLogged(link);

  await ben.click("Account of ben");
  await inspect(ben, "account");
  await ben.click("Replace the second factor");
  const uri = await scan(ben);
  await ben.submit("Confirm", { "One-time code": totp(uri) });
  await ben.submit("Close");
  await ben.click("Change password");
  await ben.submit("Change password", { "Current password": first, ...newPassword(second) });
  await ben.fill({ "User name": "ben", Password: second });
  await ben.click("Log in");
  await ben.sees("Not logged in");
  await ben.logIn({ "One-time code": totp(uri, 1) });
  await ben.page.goto(link);
  await ben.sees("This link no longer works");

  await admin.page.reload();
  await admin.click("Reset ben");
  await admin.page.getByLabel("Also reset their second factor").check();
  await admin.submit("Create link");
  const password = random();
  return { "User name": "ben", Password: password, "One-time code": await accept(ben, await admin.credential(), password) };
}

async function signsOffSeveral(admin) {
  await admin.click("Sign off several");
  await admin.page.getByRole("checkbox", { name: /db\/shop-vendor/ }).uncheck();
  await inspect(admin, "sign-off");
  // The dialog now has an outdated version of its first entry, so that sign-off fails.
  await cluster.put("staging", "db/shop-mail", random());
  await admin.submit("Sign off", { Reason: "test accounts" });
  await admin.sees(/db\/shop-mail was not signed off/);
  await admin.row(/db\/shop-maps staging signed-off.*ada: test accounts/);
  await admin.row(/db\/shop-sms staging signed-off.*ada: test accounts/);
  await admin.row(/db\/shop-vendor staging open/);
}

async function offboards(admin, ben, login) {
  await admin.go("secrets/staging");
  await admin.click("New secret");
  await admin.click("Generate");
  await admin.submit("Save", { Path: "db/shop-key" });
  await cluster.api("PUT /environments/staging/schedules", { path: "db/shop-key", every: "monthly" });
  for (const path of ["db/shop-vendor", "db/shop-mail", "db/shop-maps", "db/shop-sms"]) {
    await cluster.put("staging", path, random());
    await ben.go(`secrets/staging/${path}`);
    await reveal(ben);
  }
  await admin.go("access/users");
  await ben.go("secrets/staging/db/shop-key");
  await reveal(ben);
  await admin.click("Offboard ben");
  await admin.row(/db\/shop-key staging known/);
  await inspect(admin, "offboarding");
  await admin.click("Revoke all");
  await admin.submit("Revoke all");
  await admin.row(/user:ben.* inactive/);
  await admin.click("Rotate these secrets");
  await admin.submit("Rotate");
  await admin.row(/db\/shop-key staging replaced.*did not see the old value revoked/);
  await admin.page.reload();
  await admin.row(/db\/shop-vendor staging open.*not generated by Holdfast/);
  await signsOffSeveral(admin);
  await admin.click("Sign off staging:db/shop-vendor");
  await admin.submit("Sign off", { Reason: "a sandbox key" });
  await admin.sees("Holdfast did not see the old value revoked for 2 entries below.");
  await admin.go("audit/reports");
  await admin.row(/Former users left nothing active.*did not see/);
  await admin.go("posture/exposures");
  await admin.row(/db\/shop-vendor staging signed-off.*ada: a sandbox key/);
  await isRotated(admin, "db/shop-key");
  await ben.page.reload();
  await ben.fill(login);
  await ben.click("Log in");
  await ben.sees("Not logged in");
}

async function setsUpSso(admin, user) {
  const issuer = await startProvider();
  await admin.go("access/sso");
  await admin.click("Set up single sign-on");
  await admin.fill({ "Issuer URL": issuer, "Client id": "holdfast", "Client secret": random(), Policies: "shop" });
  await admin.click("Save");
  await admin.sees("Every account at the provider would get these policies");
  await inspect(admin, "sso");
  await admin.submit("Save", { "Required claims": "groups=admins" });
  await admin.sees(`holdfast login ${cluster.publicUrl}`);
  await admin.submit("Close");
  async function signOn() {
    await user.go("secrets/staging/db/shop");
    await user.click("SSO");
    await user.click("Continue to your provider");
  }
  await signOn();
  await user.sees(/Single sign-on failed: .*groups/);
  await admin.click("Edit oidc");
  await admin.submit("Save", { "Required claims": "groups=admins\ngroups=developers" });
  await admin.submit("Close");
  await signOn();
  assert.equal((await reveal(user))[1], "shop");
  assert.doesNotMatch(user.page.url(), /code=/);
}

async function revokesOneSecretId(admin) {
  await admin.go("access/machines");
  await admin.click("New machine");
  await admin.submit("Create", { Name: "ci", Policies: "shop" });
  for (const lifetime of ["1d", "2d"]) {
    await admin.click("New secret id for ci");
    await admin.submit("Create", { Lifetime: lifetime });
    await admin.submit("Close");
  }
  async function accessors() {
    await admin.click("Secret ids of ci");
    await admin.sees("Accessor");
    return admin.page.locator("dialog td code").allTextContents();
  }
  const [leaked, other] = await accessors();
  await inspect(admin, "secret-ids");
  await admin.submit(`Revoke ${leaked}`);
  await admin.submit("Revoke");
  assert.deepEqual(await accessors(), [other]);
}

role(
  "an administrator onboards and offboards people, sets up single sign-on and rotates in a database",
  async ({ root, member, visitor }) => {
    await root.sees(/to do\s*Write a policy/);
    await inspect(root, "checklist");
    await writePolicy(root, "shop", "staging:db/shop*:read,list");
    await writePolicy(
      root,
      "admin",
      "*:*:identities,policies,environments,audit",
      "vault:*:read,list,create,update,metadata",
      "staging:*:governance",
      "staging:db/*:read,list,create,update",
    );
    const [admin, ben] = [await member("ada", "admin, shop"), await visitor()];
    await root.go("");
    await root.sees(/done\s*Write a policy/);
    await isWarnedOfATypo(admin);
    await withPostgres((database) => rotatesInADatabase(admin, database));
    await offboards(admin, ben, await invitesAndResets(admin, ben));
    await setsUpSso(admin, ben);
    await revokesOneSecretId(admin);
    await root.go("access/sso");
    await root.click("Remove oidc");
    await root.submit("Remove");
    await ben.page.reload();
    await ben.sees("Continue to your provider");
  },
  ["psql"],
);
