import assert from "node:assert/strict";
import { eventually, random } from "../support/cluster.js";
import { cluster, scenario } from "../support/harness.js";
import { watch } from "../support/leaks.js";

const MARKUP = "<img class=injected src=x onerror=alert(1)>";

const ruleOf = async (wanted) => (await cluster.api("GET /detection/rules")).rules.find(({ name }) => name === wanted);

scenario("a canary is added, its reader is suspended, and the measure is lifted", async (open) => {
  const value = random();
  await cluster.put("development", "bait/root-key", value);
  const { token } = await cluster.api("POST /tokens", { principal: "curious", policies: ["developer"], ttl_ms: 600_000 });
  const read = async (path) => (await cluster.send(`GET /api/v1/environments/development/secrets/${path}`, { token })).status;
  const tab = await open();
  const find = watch(tab);
  await tab.go("protection/canaries");
  await tab.click("New canary");
  await tab.submit("Add", { Path: "bait/root-key" });
  await tab.sees("by root");
  await tab.isAccessibleText();

  await tab.click("Rules");
  await tab.click("Edit canary");
  await tab.page.getByRole("group", { name: "Measures besides the alert" }).getByLabel("suspend").check();
  await tab.isAccessibleText();
  await tab.submit("Save");
  assert.equal(await read("bait/root-key"), 200);
  await eventually(async () => (await cluster.api("GET /protection/measures")).measures.length > 0);
  assert.equal(await read("orders/database"), 403);

  await tab.go("");
  await tab.click("Suspension of curious");
  await tab.sees("bait/root-key");
  await tab.isAccessibleText();
  await tab.page.getByRole("button", { name: /^Lift measure/ }).click();
  await tab.submit("Lift", { Reason: "a drill" });
  await tab.sees("No measures");
  assert.equal(await read("orders/database"), 200);
  await tab.click("All");
  await tab.sees("by root");

  await tab.click("Rules");
  await tab.click("Edit canary");
  await tab.click("Try it on the last 30 days");
  await tab.sees("would have raised 1 alert");
  await tab.page.getByRole("group", { name: "Measures besides the alert" }).getByLabel("suspend").uncheck();
  await tab.submitRisky("Save");
  assert.deepEqual((await ruleOf("canary")).actions, []);
  await tab.click("Canaries");
  await tab.click("Remove bait/root-key");
  await tab.submit("Remove");
  await tab.sees("No canaries yet");
  assert.deepEqual(await find(value), []);
});

scenario("a rule is tuned without undoing another change, and silenced", async (open) => {
  const tab = await open();
  await tab.go("protection/rules");
  await tab.click("Edit denials");
  await cluster.api("PATCH /detection/rules/denials", { window_ms: 120_000 });
  await tab.submit("Save", { Threshold: "77" });
  const { threshold, window_ms } = await ruleOf("denials");
  assert.deepEqual([threshold, window_ms], [77, 120_000]);
  await tab.click("Silence denials");
  await tab.submit("Silence", { Principal: "ci-*", Reason: MARKUP });
  await tab.sees(MARKUP);
  await tab.isAccessibleText();
  await tab.page.getByRole("button", { name: /^End silence/ }).click();
  await tab.gone(MARKUP);
  await cluster.api("PATCH /detection/rules/denials", { reset: true });
});
