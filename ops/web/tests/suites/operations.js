import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { findProgram } from "../support/browser.js";
import { BIN, eventually, freePort, kill, launch, random } from "../support/cluster.js";
import { cluster, scenario } from "../support/harness.js";

scenario("the overview shows what needs attention, health and activity", async (open) => {
  const tab = await open();
  await tab.go("");
  await Promise.all([tab.sees(/alerts? not acknowledged/), tab.sees("more checks pass"), tab.sees("secret reads")]);
  await tab.gone("not checked");
  await tab.page.getByRole("link", { name: /no restore drill was ever reported/ }).click();
  await tab.sees("holdfast posture --kind no-drill");
});

scenario("the audit log is searched, downloaded and followed", async (open) => {
  const tab = await open();
  await tab.go("audit");
  await tab.fill({ Actor: "orders-api" });
  await tab.page.getByLabel("Outcome").selectOption("denied");
  await tab.click("Search");
  await tab.sees("--outcome denied");
  await tab.page.getByRole("row", { name: /orders-api secret.read production payments\/api-key denied/ }).waitFor();
  const [download] = await Promise.all([tab.page.waitForEvent("download"), tab.click("Export as JSON lines")]);
  assert.equal(JSON.parse(readFileSync(await download.path(), "utf8")).subject, "payments/api-key");
  await tab.page.getByLabel("Live tail").check();
  await tab.sees("audit.tail");
  await cluster.put("development", "written/just-now", "x");
  await tab.sees("written/just-now");
});

scenario("a schedule puts a secret on the calendar, and it is rotated on request", async (open) => {
  await cluster.put("staging", "calendar/key", "before");
  const tab = await open();
  await tab.go("rotation/staging");
  await tab.click("Add schedule");
  await tab.page.getByLabel("Interval").selectOption("weekly");
  await tab.page.getByLabel("Also replace values").check();
  await tab.submit("Add", { "Secret or folder": "calendar/" });
  await tab.page.locator(".calendar").getByText("calendar/key").click();
  await tab.click("Rotate now calendar/key");
  await tab.submit("Rotate");
  await eventually(async () => (await cluster.read("staging", "calendar/key")) !== "before");
});

scenario(
  "a lease is renewed and revoked, which removes its Redis user",
  async (open) => {
    const [port, password] = [freePort(), random()];
    const users = join(cluster.directory, "redis.acl");
    writeFileSync(users, `user admin on >${password} ~* &* +@all\nuser reader off ~* +@read\n`);
    const redis = launch(findProgram("redis-server"), [
      "--bind",
      "127.0.0.1",
      "--port",
      String(port),
      "--save",
      "",
      "--dir",
      cluster.directory,
      "--aclfile",
      users,
    ]);
    try {
      await cluster.put("development", "redis/admin", { username: "admin", password });
      await eventually(
        () =>
          cluster.api("PUT /environments/development/connections/cache", {
            kind: "redis",
            address: `127.0.0.1:${port}`,
            tls_off: true,
            admin: "redis/admin",
          }),
        10_000,
      );
      await cluster.api("PUT /environments/development/creds-roles/cache", { connection: "cache", rights_of: "reader" });
      const { lease, username } = await cluster.api("POST /environments/development/creds/cache", {});
      const exists = () => String(execFileSync("redis-cli", ["-p", String(port), "acl", "users"])).includes(username);
      const tab = await open();
      await tab.go("leases/development");
      assert.deepEqual([exists(), await tab.violations()], [true, []]);
      await tab.click(`Renew ${lease.name}`);
      await tab.sees(`Renewed ${lease.name}`);
      await tab.click(`Revoke ${lease.name}`);
      await tab.submit("Revoke");
      await eventually(() => !exists());
    } finally {
      await kill(redis);
    }
  },
  { needs: "redis-server" },
);

scenario("an alert is acknowledged, a snapshot saved and the API looked up", async (open) => {
  const tab = await open();
  const alert = (await cluster.api("GET /alerts?open_only=true")).alerts.at(-1);
  await tab.go("alerts");
  await tab.click(`Acknowledge alert ${alert.id}`);
  await tab.click("All");
  await tab.sees("acknowledged by root");

  await tab.go("snapshots");
  await tab.click("Save a snapshot now");
  await tab.sees("Saved a snapshot");
  await tab.sees((await cluster.api("GET /snapshots")).entries.at(-1).file);

  await tab.go("api");
  await tab.fill({ "Search endpoints": "post rollback" });
  await tab.page.getByText("/rollback/{path}").click();
  await tab.sees("to_version");
});

scenario("the snapshots page gives the command for a drill, and then shows its result", async (open) => {
  await cluster.api("POST /snapshots", {});
  const tab = await open();
  await tab.go("snapshots");
  await tab.sees("No drill has been reported yet");
  const command = await tab.page.getByRole("region", { name: "Restore drills" }).locator(".command code").innerText();
  const env = { HOLDFAST_ADDR: cluster.url(), HOLDFAST_CA_FILE: cluster.file("kit/ca.pem"), HOLDFAST_TOKEN: cluster.root };
  execFileSync("/bin/sh", ["-c", `${BIN}/${command.replace("--seal DIR", "--seal kit/node1")}`], {
    cwd: cluster.directory,
    env,
    stdio: "pipe",
  });
  await tab.page.reload();
  await tab.sees("The last drill passed");
});
