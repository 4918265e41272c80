import assert from "node:assert/strict";
import { random } from "../support/cluster.js";
import { cluster, scenario } from "../support/harness.js";
import { watch } from "../support/leaks.js";

const MARKUP = "<b class=injected>x</b>";

scenario("identity: a user gets access through an entity and a group, and a conflicting edit loses nothing", async (open) => {
  const [entity, group, value] = [`person ${MARKUP}`, `team ${MARKUP}`, random()];
  const groupPath = `/groups/${encodeURIComponent(group)}`;
  await cluster.put("development", "planted/for-group", value);
  await cluster.api("POST /users", {
    name: "newcomer",
    password: cluster.password,
    grants: { policies: ["orders-api"], ttl_ms: 3_600_000 },
  });
  const token = await cluster.logIn("newcomer");
  const read = async () =>
    (await cluster.send("GET /api/v1/environments/development/secrets/planted/for-group", { token })).status;
  const tab = await open();
  const find = watch(tab);

  await tab.go("access/entities");
  await tab.click("New entity");
  await tab.submit("Create", { Name: entity });
  await tab.click("Link a login");
  await tab.submit("Link", { Principal: "newcomer" });
  await tab.sees("userpass");
  await tab.isAccessibleText();
  assert.equal(await read(), 403);

  await tab.go("access/groups");
  await tab.click("New group");
  await tab.submit("Create", { Name: group, Policies: "orders-api" });
  await tab.click("Add a member");
  await tab.submit("Add", { Entity: entity });
  await tab.sees("newcomer at userpass");
  await tab.click("Edit");
  await cluster.api(`PUT ${groupPath}`, { policies: ["reviewer"], members: [entity], metadata: { note: MARKUP } });
  await tab.fill({ Policies: "developer" });
  await tab.click("Save");
  await tab.sees('Someone changed the policies to ["reviewer"]');
  await tab.submit("Save");
  await tab.sees(`note=${MARKUP}`);
  await tab.isAccessibleText();
  assert.equal(await read(), 200);

  await tab.go("secrets/development/planted/for-group?tab=access");
  await tab.page.getByRole("row", { name: /^newcomer user.* allow read/ }).waitFor();

  await tab.go("access/groups");
  await tab.sees("1 member");
  await tab.isAccessibleText();
  await tab.click("People");
  await tab.fill({ "Search people": "newcomer" });
  await tab.sees(entity);
  assert.equal(await tab.page.getByRole("row", { name: "newcomer" }).count(), 1, "a linked user has one row");
  await tab.isAccessibleText();
  await tab.click(entity);
  await tab.click("Disable");
  await tab.submit("Disable");
  assert.notEqual(await read(), 200);
  await tab.click("Enable");
  await tab.gone("This entity is disabled");
  assert.equal(await read(), 200);

  await tab.click(group);
  await tab.click(`Remove ${entity}`);
  await tab.submit("Remove");
  assert.equal(await read(), 403);
  await tab.click("Delete");
  await tab.submit("Delete");
  await cluster.api(`GET ${groupPath}`, undefined, { status: 404 });
  assert.deepEqual([await find(value), await find(cluster.root)], [[], []]);
});

scenario("identity: entities are merged, and a login is unlinked", async (open) => {
  for (const name of ["kept", "duplicate"]) await cluster.api(`PUT /entities/${name}`, {});
  await cluster.api("POST /machines", { name: "linked", grants: { policies: ["orders-api"], ttl_ms: 60_000 } });
  await cluster.api("POST /entity-aliases/duplicate", { principal: "machine/linked" });
  const tab = await open();
  await tab.go("access/entities/kept");
  await tab.click("Merge");
  await tab.submit("Merge", { "Other entity": "duplicate" });
  await tab.click("Unlink machine/linked");
  await tab.submit("Unlink");
  await tab.sees("No logins yet");
  await cluster.api("GET /entities/duplicate", undefined, { status: 404 });
});
