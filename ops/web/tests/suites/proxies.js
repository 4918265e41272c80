// Credential proxies: their pages, and what other pages say about them.
import assert from "node:assert/strict";
import { jwks } from "../support/ci.js";
import { eventually, random } from "../support/cluster.js";
import { clipboardOf, records } from "../support/grid.js";
import { cluster, scenario } from "../support/harness.js";
import { callProxy, startVendor } from "../support/proxies.js";
import { EMPTY_CLUSTER, setUpTeam } from "../support/starters.js";
import { inspect, writePolicy } from "../support/team.js";

const MARKUP = "<img class=injected src=x onerror=alert(1)>";
const PROXIES = "/environments/staging/proxies";

async function addUser(name, ...policies) {
  await cluster.api("POST /users", { name, password: cluster.password, grants: { policies, ttl_ms: 600_000 } });
  return cluster.logIn(name);
}

scenario(
  "proxies: one is created, used, edited and deleted, and its callers are never said to have seen the key",
  async (open) => {
    const [logIn, vendor, key] = [await setUpTeam(open), await startVendor(cluster), random()];
    await cluster.put("staging", "ai/key", key);
    await cluster.put("staging", "other", "unrelated");
    const [ada, aud] = [await logIn("ada", "administrator"), await logIn("aud", "auditor")];
    await ada.click("Proxies");
    await ada.click("staging");
    await ada.sees("No proxies yet");
    await ada.click("New proxy");
    await ada.sees("Saving is recorded as seeing the key");
    await ada.fill({
      Name: "ai",
      Secret: `sk-${"a".repeat(30)}`,
      Server: vendor.url,
      "Allowed requests": "GET /v1/*\nGET /echo",
    });
    await ada.click("Create");
    await ada.sees("The path looks like a value");
    await ada.fill({ Secret: "" });
    await ada.click("ai/key");
    await ada.page.getByText("Rate limit, base URL").click();
    await ada.fill({ "Placeholder variables": "AI_KEY", "Calls per caller": "many" });
    await ada.click("Create");
    await ada.sees('"many" is not a number of calls');
    await ada.isAccessibleText();
    await ada.submit("Create", { "Calls per caller": "100", "CA certificates of the server": vendor.upstream_ca });
    await ada.sees("Nobody has used this proxy");
    await ada.sees("100 calls in 1m per caller");
    await ada.click("Copy the command");
    await ada.sees("Copied");
    assert.equal(await clipboardOf(ada), "holdfast run --proxy staging:ai -- COMMAND");

    const bot = await addUser("bot", "use-proxies");
    assert.match(callProxy(cluster, bot, "staging", "ai", "/v1/models"), /"ok": true/);
    assert.match(callProxy(cluster, bot, "staging", "ai", "/echo"), /authorization/);
    await ada.page.reload();
    await ada.row(/^bot 2/);
    await inspect(ada, "proxy");
    await ada.click("Audit records of the uses");
    await ada.row(/bot secret\.use staging ai\/key/);
    await ada.click(/^Show record/);
    await ada.sees("used the secret through a proxy, and did not see it");
    await ada.submit("Close");
    await eventually(async () => (await cluster.api("GET /alerts")).alerts.some(({ kind }) => kind === "proxy-echo"));
    await ada.go("alerts");
    await ada.row(/proxy-echo/);
    await inspect(ada, "proxy-alert");

    await aud.go("proxies/staging/ai");
    await aud.row(/^bot 2/);
    await aud.sees("You may not use it");
    await aud.go("secrets/staging/ai/key?tab=readers");
    const listed = (name) => aud.page.getByRole("group", { name }).locator("tbody td:first-child").allInnerTexts();
    await aud.sees("Who has used it");
    assert.deepEqual([await listed("Users through a proxy"), await listed("Readers")], [["bot"], ["ada@example.org (oidc)"]]);
    await inspect(aud, "proxy-readers");
    await aud.go("access/inventory?environment=staging&path=ai/key&capabilities=use");
    await aud.row(/bot.*Can use it through proxy\/ai/);
    await inspect(aud, "proxy-inventory");
    await ada.go("access/offboard/bot");
    await ada.sees("only used through a proxy");
    assert.equal(await ada.page.getByText("Rotate these secrets").count(), 0);

    // An edit never overwrites someone else's, and keeps what it does not touch.
    await ada.go("secrets/staging/ai/key");
    await ada.page.getByRole("region", { name: "Proxies" }).getByRole("link", { name: "ai" }).click();
    await ada.click("Edit");
    await cluster.put("staging", "ai/key", { [MARKUP]: key });
    const other = {
      ...vendor,
      secret: "ai/key",
      allow: ["GET,POST /v1/*"],
      field: MARKUP,
      header: "Authorization: Token token=",
      variables: ["A", "B"],
      url_variables: ["AI_URL=/v1"],
      rate_limit: 5,
      rate_window_ms: 3_599_500,
    };
    await cluster.api(`PUT ${PROXIES}/ai`, other);
    await ada.click("Save");
    await ada.sees("Cancel to see the current proxies");
    await ada.click("Cancel");
    await ada.sees(MARKUP);
    await ada.sees("Authorization: Token token=KEY");
    await ada.isAccessibleText();
    await ada.click("Edit");
    await ada.submit("Save", { "Allowed requests": "GET /v1/*" });
    const edited = await cluster.api(`GET ${PROXIES}/ai`);
    assert.deepEqual(edited, { ...edited, ...other, allow: ["GET /v1/*"] });
    await ada.click("Edit");
    await ada.click("Basic authentication");
    await ada.submit("Save", { "User name": MARKUP });
    await ada.sees(`the password of ${MARKUP}`);
    await ada.isAccessibleText();

    assert(!(await ada.page.content()).includes(key));
    await ada.click("Delete");
    await ada.submit("Delete");
    await ada.sees("No proxies yet");
    const reads = await records("operation=secret.read&environment=staging");
    assert.deepEqual([...reads, ...ada.denied, ...aud.denied], []);
  },
  { ...EMPTY_CLUSTER, needs: "curl" },
);

scenario(
  "proxies: each role sees what it may use without a denial, and a paused or blocked proxy names the next step",
  async (open) => {
    const logIn = await setUpTeam(open);
    await Promise.all([addUser("leaver", "administrator"), addUser("bot", "use-proxies")]);
    const put = async (environment, name) => {
      await cluster.put(environment, `keys/${name}`, random());
      const proxy = { secret: `keys/${name}`, url: `https://${name}.vendor.test`, allow: ["GET /*"] };
      await cluster.api(`PUT /environments/${environment}/proxies/${name}`, proxy, { token: await cluster.logIn("leaver") });
    };
    for (const place of ["staging mail", "production mail", "production search"]) await put(...place.split(" "));
    const [ana, ada] = [await logIn("ana", "developer"), await logIn("ada", "administrator")];
    const [aud, bot] = [await logIn("aud", "auditor"), await open("bot")];
    await writePolicy(ada, "mailer", "production:proxy/mail:use");
    await ada.sees("applies to proxies");
    await cluster.api("POST /policy-grants", { grantee: "ana@example.org", policies: ["mailer"] });

    await ana.page.reload();
    await ana.sees("holdfast run --proxy production:mail -- COMMAND");
    await ana.gone(/--proxy \w+:search/);
    await inspect(ana, "proxy-start");
    await bot.go("");
    await bot.sees("holdfast run --proxy staging:mail -- COMMAND");
    await bot.gone("--proxy production:");
    await inspect(bot, "proxy-start-agent");
    const rules = [{ environment: "production", path: "keys/*", capabilities: ["list", "metadata", "governance"] }];
    await cluster.api("PUT /policies/keeper", { rules });
    await addUser("keeper", "keeper");
    for (const tab of [ana, aud, bot, ada, await open("keeper")])
      for (const route of [
        "proxies",
        "proxies/staging/mail",
        "proxies/production",
        "proxies/production/search",
        "secrets/production/keys/mail",
      ])
        await tab.go(route);
    await ana.go("proxies/production");
    await ana.row(/mail.*active/);
    await ana.gone("search");
    await inspect(ana, "proxies");

    await ada.go("access/offboard/leaver");
    await ada.click(/^Pause proxy.*production.*mail/);
    await ada.sees("It refuses every call until someone saves it again");
    await ada.submit("Pause");
    await inspect(ada, "proxy-offboarding");
    await ana.go("proxies/production/mail");
    await ana.sees("Someone with governance on production:proxy/mail");
    assert.equal(await ana.page.getByRole("button", { name: /^(Edit|Delete)$/ }).count(), 0);
    await inspect(ana, "proxy-paused");
    await ada.go("proxies/production/mail");
    await ada.click("Edit");
    await ada.sees("Saving resumes this paused proxy");
    await inspect(ada, "proxy-edit");
    await ada.submit("Save and resume");
    await ada.gone("This proxy is paused");

    await cluster.api("DELETE /environments/production/secrets/keys/search");
    await ada.click("Proxies");
    await ada.click("production");
    await ada.row(/search.*blocked/);
    await ada.click("search");
    await ada.sees("This proxy refuses every call");
    await inspect(ada, "proxy-blocked");

    const pipeline = { environment: "production", issuer: "github", repository_id: "4711", jwks, proxies: ["mail"] };
    await cluster.api("PUT /pipelines/shop", { ...pipeline, bound_claims: { ref: "*" } });
    await ada.go("pipelines");
    await ada.row(/proxies mail/);
    for (const [picks, expected] of [
      [[], ["mail"]],
      [["search"], ["mail", "search"]],
    ]) {
      await ada.click("Edit shop");
      for (const name of picks) await ada.click(name);
      await ada.submit("Save");
      assert.deepEqual((await cluster.api("GET /pipelines")).pipelines[0].proxies, expected);
    }
    const refusals = [...(await records("outcome=denied")), ...(await records("outcome=violation"))];
    assert.deepEqual(
      refusals.map(({ actor, operation, environment, subject }) => `${actor} ${operation} ${environment}:${subject}`),
      [],
    );
  },
  EMPTY_CLUSTER,
);
