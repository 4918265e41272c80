import assert from "node:assert/strict";
import { kill } from "../support/cluster.js";
import { cluster, scenario } from "../support/harness.js";

scenario("a killed leader logs nobody out", async (open) => {
  if ((await cluster.api("GET /cluster")).leader_id !== 2) await cluster.api("POST /cluster/leader", { node_id: 2 });
  const [atLeader, atFollower] = [await open("developer", { node: 2 }), await open("team-lead")];
  await atFollower.go("secrets/development");
  await atFollower.click("New secret");
  assert.equal((await cluster.api("GET /cluster")).leader_id, 2);
  await kill(cluster.nodes.get(2));
  await atFollower.submit("Save", { Path: "during/election", Value: "saved once" });
  assert.equal((await cluster.api("GET /environments/development/history/during/election")).versions.length, 1);

  await atLeader.sees("This node does not answer");
  const elsewhere = await atLeader.context.newPage();
  await elsewhere.goto(`${cluster.url(1)}/ui/`);
  await elsewhere.getByText("Logged in as developer").waitFor();
  await elsewhere.close();
  cluster.startNode(2);
  await atLeader.gone("This node does not answer");
  await atLeader.go("secrets/development/during/election");
  await atLeader.click("Reveal");
  await atLeader.sees("saved once");
});

scenario("a sealed node says so, and a setting turns the UI off", async (open) => {
  const ui = { "x-holdfast-ui": "1" };
  const [cookie] = (await cluster.send("POST /ui/session", { headers: ui })).headers["set-cookie"][0].split(";");
  await cluster.api("POST /seal/seal", {}, { node: 3 });
  const tab = await open(null, { node: 3 });
  await tab.go("");
  await tab.sees("This node is sealed");
  assert.deepEqual(await tab.violations(), []);

  await kill(cluster.nodes.get(3));
  cluster.startNode(3, ["ui.enabled=false"]);
  await cluster.ready(3);
  for (const path of ["/ui/", "/ui/app.js", "/ui/session"])
    assert.equal((await cluster.send(`GET ${path}`, { node: 3 })).status, 404);
  const statusAt = async (node) =>
    (await cluster.send("GET /api/v1/tokens/self", { node, token: null, headers: { cookie, ...ui } })).status;
  assert.deepEqual([await statusAt(1), await statusAt(3)], [200, 401]);
});
