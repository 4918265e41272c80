// A user who may not read a secret is offered the next step.
import assert from "node:assert/strict";
import { clipboardOf, putAll } from "../support/grid.js";
import { cluster, scenario } from "../support/harness.js";
import { EMPTY_CLUSTER, setUpTeam } from "../support/starters.js";
import { inspect, reveal } from "../support/team.js";

const requestOf = (tab) => cluster.api(`GET /changes/${tab.page.url().split("/").at(-1)}`);

scenario(
  "denials: a developer requests a starter policy, or gets a command that works for an administrator",
  async (open) => {
    const logIn = await setUpTeam(open);
    await putAll("", { production: { "app/key": "of the app", "billing/Stripe_KEY": "of billing", "billing/other": "other" } });
    const ana = await logIn("ana", "developer");
    await ana.go("secrets/production/app/key");
    await ana.click("Request access");
    await ana.sees("application-production");
    await inspect(ana, "access-request");
    await ana.submit("Request access", { Reason: "OPS-9" });
    const { admin, reason } = await requestOf(ana);
    assert.deepEqual([admin.grant.policies, admin.grant.ttl_ms], [["application-production"], 3_600_000]);
    assert.equal(reason, "To read production:app/key. OPS-9");
    await ana.click("Cancel the request");

    await cluster.api("DELETE /policies/application-production");
    await ana.go("secrets/production/app/key");
    await ana.click("Request access");
    await ana.sees("application-production");
    await ana.click("Request access");
    await ana.sees("Send an administrator this command");
    await ana.submit("Close");

    await ana.go("secrets?folder=billing/");
    await ana.click("Request access to billing/Stripe_KEY in production");
    await ana.sees("Send an administrator this command");
    await ana.click("2 hours");
    await inspect(ana, "access-command");
    const commands = (await ana.page.locator("dialog .command code").innerText()).split(" && ");
    assert.match(commands[1], /--to ana@example.org --duration 2h$/);
    for (const command of commands) cluster.cli(...command.split(" ").slice(1));
    await ana.page.reload();
    await ana.click("Reveal billing/Stripe_KEY in production");
    await ana.sees("of billing");
    await ana.page.getByLabel("Request access to billing/other in production").waitFor();
    assert.deepEqual(ana.denied, []);
  },
  EMPTY_CLUSTER,
);

/** Asks for a secret that no known policy reads, and returns the route of the link for an administrator. */
async function linkFor(tab, path, duration) {
  await tab.go(`secrets/production/${path}`);
  await tab.click("Request access");
  await tab.sees("Send an administrator a link");
  await tab.click(duration);
  await tab.click("Copy the link");
  await tab.sees("Copied");
  await tab.submit("Close");
  const [start, route] = (await clipboardOf(tab)).split("#/");
  assert.equal(start, `${cluster.url()}/ui/`);
  return route;
}

scenario(
  "denials: outside app/, a link lets a starter administrator give access to that one secret",
  async (open) => {
    const logIn = await setUpTeam(open);
    await putAll("", { production: { "billing/key": "of billing", "billing/other": "other", top: "at the top" } });
    const [ana, aud] = [await logIn("ana", "developer"), await logIn("aud", "auditor")];
    const ada = await logIn("ada", "administrator");
    for (const [tab, name, path, value] of [
      [ana, "ana", "billing/key", "of billing"],
      [aud, "aud", "billing/key", "of billing"],
      [ana, "ana", "top", "at the top"],
    ]) {
      await ada.go(await linkFor(tab, path, "2 hours"));
      await ada.sees(`${name}@example.org`);
      await ada.sees(`production:${path}`);
      if (path === "top") await inspect(ada, "access-give");
      await ada.click("Give access");
      await ada.sees(/has the policy read-.* for 2h/);
      await tab.page.reload();
      assert.deepEqual(await reveal(tab), [value]);
    }
    const created = (await cluster.api("GET /policies")).policies.filter(({ name }) => name.startsWith("read-"));
    assert.deepEqual(
      created.map(({ rules }) => rules.map(({ path, capabilities }) => `${path}:${capabilities}`).join()),
      ["billing/key:read", "top:read"],
    );

    // An administrator who may not grant the policy alone requests it.
    const rules = [{ environment: "*", path: "*", capabilities: ["identities", "policies"] }];
    await cluster.api("PUT /policies/helpdesk", { rules });
    await cluster.api("POST /users", {
      name: "hal",
      password: cluster.password,
      grants: { policies: ["helpdesk"], ttl_ms: 600_000 },
    });
    cluster.cli("user", "confirm", "hal", "--no-owner");
    const [hal, route] = [await open("hal"), await linkFor(ana, "billing/other", "1 day")];
    await hal.go(route);
    await hal.click("Give access");
    await hal.sees("Waiting for another person's approval");
    assert.equal((await requestOf(hal)).admin.grant.ttl_ms, 86_400_000);

    await ada.go(route.replace("other", "*"));
    await ada.sees("This link does not name one secret");
    await ana.go(route);
    await ana.sees("You have no access to this");
    assert.deepEqual([...ana.denied, ...aud.denied, ...ada.denied], []);
  },
  EMPTY_CLUSTER,
);

scenario("denials: a user who may list policies is offered those that read the secret, the narrowest first", async (open) => {
  const rule = (path, capabilities, deny) => ({ environment: "production", path, capabilities, deny });
  const policies = {
    "asks-wide": [rule("asked/*", ["read", "update"])],
    "asks-narrow": [rule("asked/key", ["read"])],
    "asks-denied": [rule("asked/*", ["read"]), rule("asked/key", ["read"], true)],
    "asks-lister": [{ environment: "*", path: "*", capabilities: ["policies"] }],
  };
  for (const [name, rules] of Object.entries(policies)) await cluster.api(`PUT /policies/${name}`, { rules });
  await cluster.put("production", "asked/key", "granted");
  for (const [name, policy] of Object.entries({ asker: "asks-lister", granter: "root" }))
    await cluster.api("POST /users", { name, password: cluster.password, grants: { policies: [policy], ttl_ms: 600_000 } });
  const tab = await open("asker");
  await tab.go("secrets/production/asked/key");
  await tab.sees("You have no access to this");
  await inspect(tab, "access-denied");
  await tab.click("Request access");
  await tab.sees("Once an administrator approves");
  const offered = await tab.page.getByLabel("Policy").locator("option").allInnerTexts();
  assert.deepEqual(
    offered.filter((name) => /^(asks-|root$)/.test(name)),
    ["asks-narrow", "asks-wide"],
  );
  await tab.submit("Request access");
  const { id, admin } = await requestOf(tab);
  assert.deepEqual(admin.grant.policies, ["asks-narrow"]);
  for (const step of ["approve", "apply"])
    await cluster.api(`POST /changes/${id}/${step}`, {}, { token: await cluster.logIn("granter") });
  const again = await open("asker");
  await again.go("secrets/production/asked/key");
  assert.deepEqual(await reveal(again), ["granted"]);
});

scenario("denials: where an empty field has a meaning, it shows that meaning and no example", async (open) => {
  const tab = await open();
  for (const [route, button, label, meaning] of [
    ["approvals/rules", "Protect a folder", "Folder", "the whole environment"],
    ["secrets/development", "Import", "Folder", "the top level"],
    ["access/sso", "Set up single sign-on", "Groups claim", "the default"],
  ]) {
    await tab.go(route);
    await tab.click(button);
    assert.equal(await tab.page.locator("dialog").getByLabel(label, { exact: true }).getAttribute("placeholder"), meaning);
    await tab.submit("Cancel");
  }
});
