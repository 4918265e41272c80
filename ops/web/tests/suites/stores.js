import assert from "node:assert/strict";
import { eventually, random } from "../support/cluster.js";
import { cluster, scenario } from "../support/harness.js";
import { watch } from "../support/leaks.js";
import { startAws } from "../support/stores.js";

const MARKUP = "<b class=injected>tag</b>";

async function withStore(environment, body) {
  await cluster.api("POST /environments", { name: environment });
  const aws = await startAws(cluster, environment, "aws");
  try {
    await body(aws);
  } finally {
    await aws.stop();
  }
}

scenario("a store is added and checked, a route pushes to it, and drift is resolved without showing a value", (open) =>
  withStore("pushed", async (aws) => {
    const [ours, theirs] = [random(), random()];
    await cluster.put("pushed", "app/db", ours, { tags: [MARKUP] });
    const tab = await open();
    const find = watch(tab);
    await tab.go("stores/pushed");
    await tab.sees("No stores yet");
    await tab.click("New store");
    await tab.page.getByLabel("Kind").selectOption("aws");
    await tab.fill({ Name: "aws", Endpoint: aws.endpoint, "Path of the credential": "stores/typo", Region: aws.region });
    await tab.click("Create");
    await tab.page.getByRole("alert").getByText("stores/typo").waitFor();
    await tab.isAccessibleText();
    await tab.submit("Create", { "Path of the credential": "stores/aws" });

    await aws.control("POST /faults", { kind: "deny", operations: ["GetSecretValue"], count: 100 });
    await tab.click("Check aws");
    await tab.sees("Missing: secretsmanager:GetSecretValue");
    await tab.isAccessibleText();
    await tab.submit("Close");
    await aws.control("DELETE /faults");
    await tab.click("Check aws");
    await tab.sees("no permission is missing");
    await tab.submit("Close");

    await tab.click("New route");
    await tab.page.getByText("Filters, scans and drift").click();
    await tab.fill({ Name: "apps", Folder: "app/", "Only with these tags": MARKUP, "Scan every": "1h 30m 15s" });
    await tab.click("Preview what it would do");
    await tab.sees("create: 1");
    await tab.isAccessibleText();
    assert.equal(await aws.value("app/db"), "");
    await tab.submit("Create");
    await tab.sees("in-sync");
    assert.equal(await aws.value("app/db"), ours);

    // An edit keeps what it does not touch.
    const saved = async () => (await cluster.api("GET /environments/pushed/routes")).routes[0];
    const { updated_at: _updated, index: _index, ...before } = await saved();
    await tab.click("apps");
    await tab.sees(MARKUP);
    await tab.click("Edit");
    await tab.submit("Save");
    const after = await saved();
    assert.deepEqual(after, { ...after, ...before, every_ms: 5_415_000 });

    await aws.put("app/db", theirs);
    await tab.click("Scan now");
    await tab.sees("1 drifted");
    await tab.isAccessibleText();
    await tab.go("");
    await tab.sees("The route apps in pushed is not in sync");
    await tab.go("secrets/pushed/app/db");
    await tab.click("See its copies");
    await tab.click("Resolve app/db in aws");
    await tab.click("Keep the store's");
    await tab.isAccessibleText();
    await tab.submit("Resolve");
    await tab.sees(/^synced$/);
    assert.equal(await cluster.read("pushed", "app/db"), theirs);
    for (const value of [ours, theirs, aws.secretKey]) assert.deepEqual(await find(value), []);
    assert.notDeepEqual(await find("app/db"), []);

    await tab.go("stores/pushed/apps");
    await tab.click("Pause");
    await tab.sees(/^paused$/);
    await tab.click("Resume");
    await tab.sees("Scan now");
    await tab.click("Delete");
    await tab.submit("Delete");
    await tab.sees("No routes yet");
    await tab.click("Delete aws");
    await tab.submit("Delete");
    await tab.sees("No stores yet");
    assert.equal(await aws.value("app/db"), theirs);
  }),
);

scenario("a pulled secret names its store, and says that it is stale while the store is down", (open) =>
  withStore("pulled", async (aws) => {
    const value = random();
    await Promise.all([aws.register(), aws.put("rds/main", value)]);
    const tab = await open();
    await tab.go("stores/pulled");
    await tab.click("New route");
    await tab.click("Pull");
    await tab.page.getByText("Filters, scans and drift").click();
    await tab.submit("Create", { Name: "rds", Folder: "rds/", "Scan every": "2s" });
    await tab.sees("1 synced");
    await tab.go("secrets/pulled/rds/main");
    await tab.sees("The store aws last confirmed it");
    assert.equal(await tab.page.getByRole("button", { name: "New version" }).count(), 0);

    await aws.control("POST /faults", { kind: "error", count: 100_000 });
    await eventually(async () => (await cluster.api("GET /environments/pulled/stores")).stores[0].breaker === "open");
    await tab.sees("This value may be out of date");
    await tab.click("Reveal");
    await tab.sees(value);
    await tab.isAccessibleText();
    await tab.go("stores/pulled");
    await tab.sees("The store is down");
    await tab.isAccessibleText();
    await cluster.api("DELETE /environments/pulled/routes/rds");

    const developer = await open("security");
    await developer.go("stores/pulled");
    await developer.sees("You have no access to this");
  }),
);
