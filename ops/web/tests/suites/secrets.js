import assert from "node:assert/strict";
import { eventually } from "../support/cluster.js";
import { cluster, scenario } from "../support/harness.js";

scenario("a conflicting edit of a secret loses nothing", async (open) => {
  const tab = await open("developer");
  await tab.go("secrets/development");
  await tab.click("New secret");
  await tab.submit("Save", { Path: "shop/token", Value: "first value" });
  await tab.click("Reveal");
  await tab.sees("first value");
  await tab.click("New version");
  await tab.fill({ Value: "my edit" });
  await cluster.put("development", "shop/token", "their edit");
  await tab.click("Save");
  await tab.sees("This secret changed while you were editing");
  assert.equal(await cluster.read("development", "shop/token"), "their edit");
  await tab.submit("Save on top of v2");
  assert.equal(await cluster.read("development", "shop/token"), "my edit");
});

scenario("versions are compared, rolled back, deleted and restored", async (open) => {
  await cluster.put("development", "shop/login", { user: "unchanged-user", password: "old-password" });
  await cluster.put("development", "shop/login", { user: "unchanged-user", password: "new-password" });
  const tab = await open();
  await tab.go("secrets/development/shop/login?tab=versions");
  await tab.click("Compare versions");
  await tab.click("Reveal the changes");
  await Promise.all([tab.sees("old-password"), tab.sees("new-password"), tab.gone("unchanged-user")]);
  await tab.submit("Close");
  await tab.click("Roll back to v1");
  await tab.submit("Roll back");
  assert.equal((await cluster.read("development", "shop/login")).password, "old-password");
  await tab.sees(/^v3$/);
  await tab.click("Delete");
  await tab.submit("Delete");
  await assert.rejects(cluster.read("development", "shop/login"), /410/);
  await tab.click("Restore v3");
  await tab.sees("Restored v3");
  await tab.click("Value");
  await tab.click("Edit details");
  await tab.submit("Save", { Owner: "shop team", Tags: "eu, tier-1" });
  await Promise.all([tab.sees("shop team"), tab.sees("tier-1")]);
});

scenario("a file keeps its bytes, and replacing fields with it is announced", async (open) => {
  await cluster.put("development", "shop/numbers", { rate: 1 });
  const tab = await open();
  await tab.go("secrets/development/shop/numbers");
  const buffer = Buffer.from([0, 255, 13, 10, 128]);
  await tab.click("New version");
  await tab.click("File");
  await tab.sees("Fields that you leave out are dropped");
  await tab.page.locator("input[type=file]").setInputFiles({ name: "key.der", mimeType: "application/octet-stream", buffer });
  await tab.submit("Save");
  assert.deepEqual(await cluster.read("development", "shop/numbers"), { $base64: buffer.toString("base64") });
});

scenario("a path with dots reaches no other environment", async (open) => {
  const tab = await open();
  await tab.go("secrets/development");
  await tab.click("New secret");
  await tab.fill({ Path: "shop/STRIPE_KEY=pasted", Value: "kept" });
  await tab.click("Save");
  await tab.sees("The path looks like a value");
  await tab.fill({ Path: "../../production/secrets/escaped", Value: "kept" });
  await tab.click("Save");
  await tab.sees("The request was refused");
  assert.equal(await tab.page.getByLabel("Value", { exact: true }).inputValue(), "kept");
  await assert.rejects(cluster.read("production", "escaped"), /404/);
});

scenario("the folders, the search and the filter find secrets", async (open) => {
  const tab = await open();
  await tab.go("secrets/production");
  await tab.sees("Changes here affect live systems");
  await tab.page.getByRole("navigation", { name: "Folders" }).getByText("payments").click();
  await tab.sees(/^3 secrets$/);
  await tab.fill({ "Search secrets": "PCI provider" });
  await tab.sees(/^1 secret$/);
  await tab.go("compare");
  await tab.page.getByLabel("Only those missing somewhere").check();
  await tab.gone("orders/database");
  await tab.fill({ "Search secrets": "smtp" });
  await tab.sees(/^1 secret$/);
  assert.match(await tab.page.getByRole("row").nth(1).innerText(), /shared\/smtp\/password[^]*v1[^]*missing[^]*v1/);
});

scenario("a generated value can be rotated without a schedule", async (open) => {
  const tab = await open("developer");
  await tab.go("secrets/development");
  await tab.click("New secret");
  await tab.click("Generate");
  await tab.submit("Save", { Path: "shop/generated" });
  const before = await cluster.read("development", "shop/generated");
  await tab.go("secrets/development/shop/generated?tab=rotation");
  await tab.click("Rotate now shop/generated");
  await tab.submit("Rotate");
  await eventually(async () => (await cluster.read("development", "shop/generated")) !== before);
});

scenario("a user who may not list changes one field, and a conflict keeps the other person's field", async (open) => {
  await cluster.put("staging", "unlisted/db", { host: "a", password: "old" });
  await cluster.api("PUT /policies/unlisted", {
    rules: [{ environment: "staging", path: "unlisted/*", capabilities: ["read", "update"] }],
  });
  const tab = await open(null);
  await tab.logIn({ Token: (await cluster.api("POST /tokens", { principal: "unlisted", policies: ["unlisted"] })).token });
  await tab.go("secrets/staging/unlisted/db");
  await tab.click("New version");
  await tab.click("Reveal and edit the current value");
  await tab.fill({ "Value of password": "new" });
  await cluster.put("staging", "unlisted/db", { host: "b", password: "old" });
  await tab.click("Save");
  await tab.submit("Save on top of v2");
  assert.deepEqual(await cluster.read("staging", "unlisted/db"), { host: "b", password: "new" });
});

scenario("a user without a permission is told so, and browsing causes no denial", async (open) => {
  const tab = await open("developer");
  const denials = [];
  tab.page.on("response", (response) => response.status() === 403 && denials.push(response.url()));
  for (const route of [
    "secrets",
    "compare",
    "rotation",
    "leases",
    "approvals",
    "",
    "access",
    "audit",
    "alerts",
    "cluster",
    "snapshots",
  ])
    await tab.go(route);
  await tab.sees("None of your policies allows");
  assert.deepEqual(denials, []);
  await tab.go("secrets/production/orders/database");
  await tab.sees("None of your policies allows reading it");
});

scenario("a user opens a secret that they may read but not list, and the comparison does not call it missing", async (open) => {
  const rule = (environment, path, ...capabilities) => ({ environment, path, capabilities });
  const reads = rule("production", "payments/*", "read");
  const policies = {
    "reads-only": [reads],
    "lists-some": [reads, rule("production", "orders/*", "list"), rule("staging", "*", "list")],
  };
  let tab;
  for (const [name, rules] of Object.entries(policies)) {
    await cluster.api(`PUT /policies/${name}`, { rules });
    tab = await open(null);
    await tab.logIn({ Token: (await cluster.api("POST /tokens", { principal: name, policies: [name], ttl_ms: 600_000 })).token });
    await tab.go(name === "reads-only" ? "secrets" : "secrets/production");
    await tab.click("Open by path");
    await tab.submit("Open", { Path: "payments/api-key" });
    await tab.click("Reveal");
    await tab.sees(await cluster.read("production", "payments/api-key"));
  }
  await tab.go("compare");
  assert.match(await tab.page.getByRole("row", { name: /^payments\/api-key/ }).innerText(), /not visible\s*$/);
});

scenario("a field that changes only its type is a change, and binary data is not copied as JSON", async (open) => {
  for (const port of [5432, "5432"]) await cluster.put("development", "shop/port", { port });
  await cluster.put("development", "shop/binary", { $base64: "AP8=" });
  const tab = await open();
  await tab.go("secrets/development/shop/port?tab=versions");
  await tab.click("Compare versions");
  await tab.click("Reveal the changes");
  await tab.page.getByRole("row", { name: 'port changed 5432 "5432"' }).waitFor();
  await tab.go("secrets/development/shop/binary");
  await tab.click("Copy");
  await tab.sees("This value is binary");
});

scenario("the environment vault is no stage, and its page says what it holds", async (open) => {
  await cluster.api("POST /v1/sys/mounts/creates-vault", { type: "transit" });
  const tab = await open();
  await tab.go("");
  assert.doesNotMatch(await tab.page.locator(".tiles").innerText(), /vault/);
  await tab.go("secrets");
  assert.doesNotMatch(await tab.page.getByRole("navigation", { name: "Environment" }).innerText(), /vault/);
  await tab.click("Vault API data");
  await tab.sees("vault is an internal environment");
  await tab.isAccessibleText();
});

scenario("one environment and all of them fit on a phone", async (open) => {
  const tab = await open("developer", { viewport: { width: 390, height: 800 } });
  for (const route of ["secrets/production", "compare"]) {
    await tab.go(route);
    assert(await tab.page.locator(".grid").evaluate((table) => table.scrollWidth <= table.clientWidth + 4), route);
  }
});
