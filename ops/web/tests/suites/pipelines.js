import assert from "node:assert/strict";
import { beginRun, jwks } from "../support/ci.js";
import { cluster, scenario } from "../support/harness.js";

const MARKUP = "<img class=injected src=x onerror=alert(1)>";

const saved = async (name) => (await cluster.api("GET /pipelines")).pipelines.find((pipeline) => pipeline.name === name);
const statusOf = async ({ token }) => (await cluster.send("GET /api/v1/tokens/self", { token })).status;

scenario("a pipeline is created, edited and deleted, and its runs are listed, inspected and ended", async (open) => {
  const tab = await open();
  const { page } = tab;
  const rows = (label) => page.getByRole("group", { name: label }).locator("tbody tr");
  await tab.go("pipelines");
  await tab.sees("No pipelines yet");
  await tab.sees("No runs yet");

  await tab.click("New pipeline");
  await page.getByLabel("Environment", { exact: true }).selectOption("production");
  await tab.sees("Changes here affect live systems");
  await page.getByText("Issuer, keys").click();
  await tab.fill({
    Name: "shop",
    "Folders to read": "orders",
    "Folders to write": "deploy",
    "Hold after a failure": "30m",
    "Key set (JWKS)": jwks,
  });
  await tab.click("Create");
  await tab.sees("could accept jobs of anyone's repository");
  await tab.isAccessibleText();
  await tab.submit("Create", { "Repository id": "4711", "Bound claims": `actor=["ana","${MARKUP}"]\nref=*` });
  const { name: _name, updated_at: _updated, owner, owner_state, paused, ...created } = await saved("shop");
  assert.deepEqual([owner, owner_state, paused], ["root", "active", false]);
  assert.deepEqual([created.environment, created.read_folders, created.hold_ms], ["production", ["orders/"], 1_800_000]);

  // An edit never overwrites someone else's, and keeps what it does not touch.
  await tab.click("Edit shop");
  const other = {
    ...created,
    ttl_ms: 5_415_000,
    read_folders: ["", "a,b/"],
    allow_pull_requests: true,
    bound_cidrs: ["127.0.0.0/8"],
  };
  await cluster.api("PUT /pipelines/shop", other);
  await tab.click("Save");
  await tab.sees("Someone has changed or deleted shop");
  await tab.click("Cancel");
  await tab.sees("1h 30m");
  await tab.click("Edit shop");
  await tab.submit("Save", { "Hold after a failure": "20m" });
  const edited = await saved("shop");
  assert.deepEqual(edited, { ...edited, ...other, hold_ms: 1_200_000 });

  const failed = await beginRun(cluster, "shop", MARKUP);
  const [route, asJob] = [`/pipeline-runs/${failed.run.id}`, { token: failed.token }];
  await cluster.api("POST /tokens/self/renew", {}, asJob);
  for (let reads = 0; reads < 110; reads++)
    await cluster.api("GET /environments/production/secrets/orders/database", undefined, asJob);
  const { index } = await cluster.api("PUT /environments/production/secrets/deploy/key", { value: "new" }, asJob);
  await cluster.api(`POST ${route}/deployments`, { record: index, result: "rolled-back" }, asJob);
  await cluster.api(`POST ${route}/end`, { outcome: "failed" }, asJob);
  await cluster.api("PUT /pipelines/docs", created);
  const later = [];
  while (later.length < 50) later.push(await beginRun(cluster, "docs"));

  await page.reload();
  await tab.click("Older runs");
  await tab.sees(`#${failed.run.id}, shop`);
  assert.equal(await rows("Pipeline runs").count(), 1);
  await tab.click("Newest runs");
  await tab.sees(`#${later[0].run.id}, docs`);
  await tab.fill({ Pipeline: "shop" });
  await tab.click("Filter");
  await tab.sees("holdfast pipeline history list shop");
  await tab.sees(`#${failed.run.id}, shop`);
  const [listed, ...others] = await rows("Pipeline runs").allTextContents();
  assert.deepEqual(
    [["failedheld", "acme/shop", "1f1f1f1f1f1f", MARKUP].filter((text) => !listed.includes(text)), others],
    [[], []],
  );
  await tab.isAccessibleText();

  await tab.click(`#${failed.run.id}, shop`);
  await tab.sees("held for debugging");
  await tab.sees("rolled-back");
  await tab.sees("secret.read");
  const first = await rows("Audit records of the run").allTextContents();
  await tab.click("Later records");
  await tab.sees("deploy/key v1");
  const all = [...first, ...(await rows("Audit records of the run").allTextContents())];
  const counts = ["secret.read", "token.renew"].map((operation) => all.filter((row) => row.includes(operation)).length);
  assert.deepEqual([first.length, ...counts], [100, 110, 0]);
  await tab.isAccessibleText();
  assert.equal(await statusOf(failed), 200);
  await tab.click("End the hold");
  await tab.submit("End the hold");
  await tab.sees("Access revoked");
  assert.equal(await statusOf(failed), 401);

  // The second job fails while the dialog is open, which must not leave it held.
  for (const [job, outcome] of [
    [later[0], "cancelled"],
    [later[1], "failed"],
  ]) {
    await tab.go(`pipelines/runs/${job.run.id}`);
    await tab.click("End the run");
    if (outcome === "failed") await cluster.api(`POST /pipeline-runs/${job.run.id}/end`, { outcome });
    await tab.submit("End the run");
    await tab.sees(outcome);
    assert.equal(await statusOf(job), 401);
  }

  await tab.go("pipelines");
  for (const name of ["shop", "docs"]) {
    await tab.click(`Delete ${name}`);
    await tab.submit("Delete");
  }
  await tab.sees("No pipelines yet");
  await page.getByLabel("Only running or held").check();
  await tab.sees("No run matches");

  const developer = await open("developer");
  await developer.go("pipelines");
  assert.equal(await developer.page.getByText("You have no access to this").count(), 2);
  await developer.go(`pipelines/runs/${failed.run.id}`);
  await developer.click("Try anyway (a denial is recorded)");
  await developer.sees("Permission denied");
});
