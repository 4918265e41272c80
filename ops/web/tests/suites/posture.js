import assert from "node:assert/strict";
import { eventually, random } from "../support/cluster.js";
import { cluster, scenario } from "../support/harness.js";
import { watch } from "../support/leaks.js";

const MARKUP = "<img class=injected src=x onerror=alert(1)>";

scenario("the posture lists a reused value without showing it, and says what a user's report leaves out", async (open) => {
  const value = random();
  for (const environment of ["staging", "production"]) await cluster.put(environment, "twin/key", value, { owner: MARKUP });
  const tab = await open();
  const find = watch(tab);
  await tab.go("posture");
  await tab.sees(/reused: \d+ finding/);
  await tab.page.getByLabel("Kind").selectOption("reused");
  await tab.click("Filter");
  await Promise.all([tab.sees("holdfast posture --kind reused"), tab.sees("twin/key"), tab.sees(MARKUP)]);
  await tab.isAccessibleText();
  assert.deepEqual(await find(value), []);
  const developer = await open("developer");
  await developer.go("posture");
  await developer.sees("Not checked");
});

scenario("an access review shrinks a policy to what was used", async (open) => {
  const rules = [{ environment: "development", path: "orders/*", capabilities: ["read", "update", "delete"] }];
  await cluster.api("PUT /policies/generous", { rules });
  const { token } = await cluster.api("POST /tokens", { principal: "modest", policies: ["generous"], ttl_ms: 600_000 });
  const read = () => cluster.api("GET /environments/development/secrets/orders/database", undefined, { token });
  await read();
  const tab = await open();
  await tab.go("posture/review/unused");
  await tab.page.getByRole("row", { name: /modest.*update, delete on development:orders/ }).waitFor();
  await tab.isAccessibleText();
  await tab.click("Review the proposal for generous");
  await tab.sees("None would change");
  await tab.isAccessibleText();
  await tab.submit("Save the smaller policy");
  assert.deepEqual(
    (await cluster.api("GET /policies/generous")).rules.flatMap(({ capabilities }) => capabilities),
    ["read"],
  );
  await read();
});

scenario("the period of a type is changed", async (open) => {
  const tab = await open();
  await tab.go("posture/expiry");
  await tab.click("Edit ssh-key");
  await tab.submit("Save", { "Due after": "777d" });
  await tab.sees("777d");
  await tab.isAccessibleText();
});

scenario("a PDCA cycle is a dry run by default, and otherwise fixes what is allowed and keeps the action", async (open) => {
  const { token } = await cluster.api("POST /tokens", { principal: "forgotten", policies: ["developer"], ttl_ms: 600_000 });
  const tab = await open();
  await tab.go("posture/pdca");
  await tab.click("Edit settings");
  await tab.submit("Save", { "Unused after": "1s" });
  await eventually(async () =>
    (await cluster.api("GET /posture?kinds=unused-token")).findings.some(({ subject }) => subject.includes("forgotten")),
  );
  const task = tab.page.getByRole("row", { name: /forgotten/ });
  for (const isApplied of [false, true]) {
    await tab.go("posture/pdca");
    await tab.click("Plan a cycle");
    await tab.page.getByLabel("revoke-unused-token").check();
    await tab.page.getByLabel("Carry out the allowed tasks").setChecked(isApplied);
    await tab.submit("Plan");
    await tab.page.getByRole("button", { name: isApplied ? /^Carry out/ : "Finish the dry run" }).click();
    await tab.page.locator("[aria-current=step]", { hasText: "act" }).waitFor();
    await task.getByText(isApplied ? "fixed" : "dry-run").waitFor();
  }
  assert.equal((await cluster.send("GET /api/v1/tokens/self", { token })).status, 401);
  await tab.sees("Kept as standing rules");
  await tab.isAccessibleText();

  await tab.go("posture/pdca");
  await tab.isAccessibleText();
  await tab.click("Edit settings");
  await tab.page.getByLabel("revoke-unused-token").uncheck();
  await tab.submit("Save", { "Unused after": "90d" });
  assert.deepEqual((await cluster.api("GET /pdca/settings")).standing_rules, []);
});
