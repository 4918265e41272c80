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
  async function credential() {
    await tab.sees("Copy it now");
    await tab.click("Reveal");
    const text = await tab.page.locator("dialog code.value").filter({ hasText: /^hf/ }).innerText();
    await tab.submit("Close");
    return text;
  }
  await tab.go("access/roles");
  await tab.click("New role");
  await tab.submit("Save", { Name: "support", Policies: "orders-api" });

  await tab.go("access/users");
  await tab.click("New user");
  await tab.submit("Create", { Name: "helpdesk", Password: cluster.password, Roles: "support" });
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
  const { details } = await cluster.api("POST /login/machine", { role_id, secret_id: await credential() });
  assert.deepEqual(
    [details.roles, details.networks],
    [["support"], limits.networks],
    "editing keeps the limits that the form lacks",
  );

  await tab.go("access/tokens");
  await tab.click("New token");
  await tab.submit("Create", { Principal: "ci/nightly", Roles: "support", Lifetime: "1h 30m" });
  const token = await credential();
  const { created_at, expires_at } = await cluster.api("GET /tokens/self", undefined, { token });
  assert.equal(Date.parse(expires_at) - Date.parse(created_at), 5_400_000);
  await tab.click("Revoke token of ci/nightly");
  await tab.submit("Revoke");
  await assert.rejects(cluster.api("GET /tokens/self", undefined, { token }), /401/);
});
