// End dates, signing out everywhere, and leavers that SCIM reports.
import assert from "node:assert/strict";
import { eventually } from "../support/cluster.js";
import { cluster, scenario } from "../support/harness.js";
import { useSmallPages } from "../support/pages.js";
import { EMPTY_CLUSTER, setUpTeam } from "../support/starters.js";
import { inspect } from "../support/team.js";

const MARKUP = "<img class=injected src=x>";
const [ANA, BEN] = ["ana", "ben"].map((name) => `${name}@example.org (oidc)`);
const NEXT_YEAR = new Date().getFullYear() + 1;

const personNamed = async (label) =>
  (await cluster.api("GET /people")).people.find(({ name, display_name }) => (display_name || name) === label);
const rowsOf = (tab) => tab.page.getByRole("group", { name: "List of people" }).locator("tbody tr");

scenario(
  "lifecycle: an administrator sets end dates and signs a person out, and an auditor only reads the list",
  async (open) => {
    const logIn = await setUpTeam(open);
    const [ana, ada, aud] = [await logIn("ana", "developer"), await logIn("ada", "administrator"), await logIn("aud", "auditor")];
    await (await logIn(MARKUP, "developer")).context.close();

    await ada.go("access/people");
    await ada.page.getByRole("button", { name: `Set the end date of ${ANA}` }).press("Enter");
    await ada.fill({ "Last day of access": "2020-03-31" });
    await ada.page.keyboard.press("Enter");
    await ada.sees("the end date has passed");
    await inspect(ada, "people-end-date");
    await ada.submit("Save", { "Last day of access": `${NEXT_YEAR}-03-31` });
    assert.equal(Date.parse((await personNamed(ANA)).ends_at), new Date(NEXT_YEAR, 3, 1) - 1);

    await ada.click("Invite user");
    await ada.submit("Create link", { Name: "temp", Policies: "developer", "Last day of access": `${NEXT_YEAR}-01-31` });
    await ada.credential();
    assert.equal(Date.parse((await personNamed("temp")).ends_at), new Date(NEXT_YEAR, 1, 1) - 1);
    await ada.row(/^temp.*-01-31/);
    await ada.isAccessibleText();
    await inspect(ada, "people");

    await useSmallPages(aud, "people");
    await aud.click("Active people and leavers");
    await aud.row(/^ana@example.org \(oidc\) active .*-03-31/);
    await aud.row(/^temp invited/);
    await aud.isAccessibleText();
    await inspect(aud, "people-auditor");
    assert.equal(await rowsOf(aud).getByRole("button").count(), 0);
    await aud.fill({ "Search people": "ANA@" });
    await aud.gone("temp");
    assert.equal(await rowsOf(aud).count(), 1);

    await ada.click(`Change the end date of ${ANA}`);
    assert.equal(await ada.page.getByLabel("Last day of access").inputValue(), `${NEXT_YEAR}-03-31`);
    await ada.page.getByLabel("Remove the end date").press("Space");
    await ada.submit("Save");
    assert(!(await personNamed(ANA)).ends_at);

    await ada.click(`Sign out ${ANA} everywhere`);
    await ada.submit("Sign out everywhere");
    await ana.page.reload();
    await ana.page.getByRole("button", { name: "SSO", exact: true }).waitFor();
    assert.equal((await personNamed(ANA)).state, "active");

    await aud.go("audit?operation=person.sign-out");
    await aud.row(/ada@example.org.*ana@example.org/);
    assert.doesNotMatch(await aud.page.getByRole("table").innerText(), /jwt\/|entity_/);
    await ada.click(`Offboard ${ANA}`);
    await ada.sees("What they hold and have set up");
    assert.deepEqual([...ada.denied, ...aud.denied], []);
  },
  EMPTY_CLUSTER,
);

scenario(
  "lifecycle: the status of SCIM shows leavers, logins without a user, and a revoked token",
  async (open) => {
    const logIn = await setUpTeam(open);
    const [, , ada] = [await logIn("ana", "developer"), await logIn("ben", "developer"), await logIn("ada", "administrator")];
    await ada.go("access/sso");
    await ada.sees("SCIM is not enabled");

    const { token, mount } = await cluster.api("PUT /scim/oidc", {});
    async function provision(line, userName, active) {
      const body = { schemas: ["urn:ietf:params:scim:schemas:core:2.0:User"], userName, active };
      const response = await cluster.send(line, { token, body, headers: { "content-type": "application/scim+json" } });
      assert(response.status < 300, String(response.data));
      return response.json().id;
    }
    await provision("POST /scim/v2/oidc/Users", "ada@example.org", true);
    for (const name of ["ana@example.org", MARKUP])
      await provision(`PUT /scim/v2/oidc/Users/${await provision("POST /scim/v2/oidc/Users", name, true)}`, name, false);
    await eventually(async () => (await cluster.api("GET /scim")).mounts[0].leavers.every(({ has_access }) => !has_access));

    await ada.page.reload();
    await ada.row(/^ana@example.org .* ended/);
    await ada.row(/injected.* no matching login/);
    await ada.sees(`${cluster.url()}/scim/v2/oidc`);
    await Promise.all([ada.sees("1 login matches no SCIM user"), ada.sees(`cannot end the access of ${BEN}`)]);
    await ada.isAccessibleText();
    await inspect(ada, "scim");
    await ada.click("Offboard ana@example.org");
    await ada.sees(`Offboard ${ANA}`);

    await cluster.api(`DELETE /tokens/${mount.token_accessor}`);
    await ada.go("access/sso");
    await ada.sees("The provider cannot report leavers");
    await inspect(ada, "scim-revoked");
    assert.deepEqual(ada.denied, []);
  },
  EMPTY_CLUSTER,
);

scenario(
  "lifecycle: a group is picked for a break-glass profile, and its member can request access",
  async (open) => {
    const logIn = await setUpTeam(open);
    const [ana, ada] = [await logIn("ana", "developer"), await logIn("ada", "administrator")];
    await logIn("bob", "administrator");
    await ada.go("approvals/break-glass");
    await ada.click("New profile");
    for (const [label, name] of Object.entries({ Requesters: "group:developers", Approvers: "group:administrators" }))
      await ada.page
        .getByRole("group", { name: `Choices for ${label}` })
        .getByText(name)
        .click();
    await ada.submit("Create", { Name: "outage", Policies: "application-production" });
    await ana.go("approvals/break-glass");
    await ana.page
      .getByRole("row", { name: /^outage/ })
      .getByRole("button", { name: /^Request/ })
      .click();
    await ana.page.getByLabel("Reason").fill("the database is down");
    await ana.page.keyboard.press("Enter");
    await eventually(async () => (await cluster.api("GET /break-glass/requests")).requests.length === 1);
    assert.deepEqual([...ana.denied, ...ada.denied], []);
  },
  EMPTY_CLUSTER,
);
