import assert from "node:assert/strict";
import { cluster, scenario } from "../support/harness.js";

scenario("a policy is written and tested, and a conflicting edit loses nothing", async (open) => {
  const tab = await open();
  await tab.go("access/policies");
  await tab.click("New policy");
  await tab.submit("Continue", { Name: "billing" });
  await tab.fill({ Environment: "staging", "Path pattern": "billing/*" });
  await tab.click("Save policy");
  await tab.sees(/^Allowed$/);
  await tab.fill({ "On path": "orders/database" });
  await tab.sees(/^Denied$/);
  await tab.click("update");
  await cluster.api("PUT /policies/billing", { rules: [{ environment: "staging", path: "theirs", capabilities: ["read"] }] });
  await tab.click("Save policy");
  await tab.sees("Someone saved v2 while you were editing");
  await tab.click("Save policy");
  await tab.sees("Saved billing as v3");
  const [{ path, capabilities }] = (await cluster.api("GET /policies/billing")).rules;
  assert.deepEqual([path, capabilities.sort()], ["billing/*", ["list", "read", "update"]]);
});

scenario("the policy editor shows whom an unsaved change would lock out", async (open) => {
  await cluster.api("GET /environments/production/secrets/orders/database", undefined, {
    token: cluster.tokens.get("orders-api"),
  });
  const tab = await open();
  await tab.go("access/policies/orders-api");
  await tab.fill({ "Path pattern": "elsewhere/*" });
  await tab.page
    .getByRole("listitem")
    .filter({ hasText: /denied.*orders-api secret.read/ })
    .first()
    .waitFor();
});

scenario("roles, users, machines and tokens are managed", async (open) => {
  const tab = await open();

  await tab.go("access/roles");
  await tab.click("New role");
  await tab.submit("Save", { Name: "support", Policies: "orders-api" });

  await cluster.api("POST /users", {
    name: "helpdesk",
    password: cluster.password,
    grants: { roles: ["support"], ttl_ms: 60_000 },
  });
  await tab.go("access/users");
  await tab.click("Lockout");
  await tab.submit("Save", { "Lockout period": "20m" });
  assert.equal((await cluster.api("GET /lockout")).period_ms, 1_200_000);
  await cluster.logIn("helpdesk");
  await tab.click("Disable helpdesk");
  await tab.submit("Disable");
  await assert.rejects(cluster.logIn("helpdesk"), /401/);

  const limits = { networks: ["127.0.0.0/8"], ttl_ms: 60_000 };
  const { role_id } = await cluster.api("POST /machines", { name: "limited", grants: { policies: ["developer"], ...limits } });
  await tab.go("access/machines");
  await tab.click("Edit limited");
  await tab.submit("Save", { Roles: "support", Policies: "" });
  await tab.click("New secret id for limited");
  await tab.submit("Create");
  const { details } = await cluster.api("POST /login/machine", { role_id, secret_id: await tab.credential() });
  assert.deepEqual(
    [details.roles, details.networks],
    [["support"], limits.networks],
    "editing keeps the limits that the form lacks",
  );

  await tab.go("access/tokens");
  await tab.click("New token");
  await tab.submit("Create", { Principal: "ci/nightly", Roles: "support", Lifetime: "1h 30m" });
  const token = await tab.credential();
  const { created_at, expires_at } = await cluster.api("GET /tokens/self", undefined, { token });
  // The token's record can be stamped in the millisecond after the one that its expiry is counted from.
  const lifetimeMs = Date.parse(expires_at) - Date.parse(created_at);
  assert.ok([5_399_999, 5_400_000].includes(lifetimeMs), `${lifetimeMs}`);
  await tab.click("Revoke token of ci/nightly");
  await tab.submit("Revoke");
  await assert.rejects(cluster.api("GET /tokens/self", undefined, { token }), /401/);
});

scenario("a Vault policy is shown as its text, and cannot be overwritten with rules", async (open) => {
  const policy = '# <b class=injected>shop</b>\npath "secret/data/shop/*" { capabilities = ["read"] }';
  await cluster.api("PUT /v1/sys/policies/acl/in-hcl", { policy });
  const tab = await open();
  await tab.go("access/policies/in-hcl");
  assert.equal(await tab.page.locator(".policy-text").innerText(), policy);
  await tab.sees(/^Allowed$/);
  assert.equal(await tab.page.getByRole("button", { name: "Save policy" }).count(), 0);
  await tab.isAccessibleText();
});

scenario("a user who has only a Vault policy browses, reveals and logs out, and causes no denial", async (open) => {
  const policy = `path "secret/data/orders/*" { capabilities = ["read"] }
    path "secret/metadata/*" { capabilities = ["list", "read"] }`;
  await cluster.api("PUT /v1/sys/policies/acl/orders-in-hcl", { policy });
  await cluster.api("POST /v1/auth/userpass/users/migrated", { password: cluster.password, token_policies: "orders-in-hcl" });
  const tab = await open(null);
  const denied = [];
  tab.page.on("response", (response) => response.status() === 403 && denied.push(response.url()));
  await tab.logIn({ "User name": "migrated", Password: cluster.password });
  await tab.settled();
  await tab.go("secrets/production");
  await tab.click("orders/database");
  await tab.click("Reveal");
  await tab.sees("db.production.example.com");
  await tab.click("Log out");
  await tab.sees("You are logged out");
  assert.deepEqual(denied, []);

  const admin = await open();
  await admin.go("secrets/production/orders/database?tab=access");
  await admin.page.getByRole("row", { name: /^migrated user.* allow .*orders-in-hcl/ }).waitFor();
});

scenario("a second factor is required of an existing user, and made optional again", async (open) => {
  const [tab, user] = [await open(), "no-factor"];
  await cluster.api("POST /users", {
    name: user,
    password: cluster.password,
    grants: { policies: ["developer"], ttl_ms: 60_000 },
  });
  await tab.go("access/users");
  await tab.click(`Require a second factor of ${user}`);
  await tab.submit("Require");
  await tab.sees("cannot log in again without one");
  await assert.rejects(cluster.logIn(user));
  await tab.click(`Make optional the second factor of ${user}`);
  await tab.submitRisky("Make optional");
  await cluster.logIn(user);
});
