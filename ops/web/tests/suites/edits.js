// What a user has typed is not lost, and a form that was open for a while undoes nobody else's change.
import assert from "node:assert/strict";
import { cluster, scenario } from "../support/harness.js";

scenario("quick: saving a role or a machine does not restore access that was removed meanwhile", async (open) => {
  const [wide, narrow] = [{ policies: ["developer", "on-call"] }, { policies: ["developer"] }];
  await cluster.api("PUT /roles/shrunk", wide);
  await cluster.api("POST /machines", { name: "shrunk", grants: { ...wide, ttl_ms: 60_000 } });
  const tab = await open();
  for (const [collection, request, body] of [
    ["roles", "PUT /roles/shrunk", narrow],
    ["machines", "PUT /machines/shrunk/grants", { ...narrow, ttl_ms: 60_000 }],
  ]) {
    await tab.go(`access/${collection}`);
    await tab.click("Edit shrunk");
    await cluster.api(request, body);
    await tab.click("Save");
    await tab.sees("Someone has changed or deleted shrunk");
    const saved = (await cluster.api(`GET /${collection}`))[collection].find(({ name }) => name === "shrunk");
    assert.deepEqual((saved.grants ?? saved).policies, narrow.policies);
  }
});

scenario("an unsaved policy survives a visit to another page, until it is discarded", async (open) => {
  const tab = await open();
  const pattern = tab.page.getByLabel("Path pattern");
  async function leaveAndReturn() {
    await tab.click("Secrets");
    await tab.sees("All secrets");
    await tab.page.goBack();
  }
  await tab.go("access/policies/on-call");
  const saved = await pattern.inputValue();
  await pattern.fill("draft/*");
  await leaveAndReturn();
  assert.equal(await pattern.inputValue(), "draft/*");
  await tab.click("Discard");
  await tab.gone("Unsaved changes");
  await leaveAndReturn();
  assert.equal(await pattern.inputValue(), saved);
});

scenario("Escape warns before it discards typed text or a credential that is shown once", async (open) => {
  const tab = await open();
  const escape = () => tab.page.keyboard.press("Escape");
  await tab.go("access/tokens");
  await tab.click("New token");
  await escape();
  await tab.gone("The name in the audit log");
  await tab.click("New token");
  await tab.fill({ Principal: "escaped", Policies: "developer" });
  await escape();
  await tab.sees("lose what you entered");
  await tab.submit("Create");
  await tab.sees("Copy it now");
  await escape();
  await tab.sees("lose the credential");
  await escape();
  await tab.gone("Copy it now");
});
