// Recorded access reviews, with the starter policies and single sign-on.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { eventually } from "../support/cluster.js";
import { cluster, scenario } from "../support/harness.js";
import { useSmallPages } from "../support/pages.js";
import { EMPTY_CLUSTER, setUpTeam } from "../support/starters.js";
import { inspect } from "../support/team.js";

const MARKUP = "=<img class=injected src=x>";
const [ADA, ANA] = ["ada", "ana"].map((name) => `${name}@example.org (oidc)`);

const buttons = (tab, name) => tab.page.getByRole("main").getByRole("button", { name }).count();
async function states() {
  const { entries } = await cluster.api("GET /access-reviews/1/entries");
  return Object.fromEntries(entries.map(({ name, display_name, state }) => [(display_name || name).split("@")[0], state]));
}

scenario(
  "access review: two administrators keep and remove everyone, and an auditor exports the result",
  async (open) => {
    const logIn = await setUpTeam(open);
    await (await logIn("ana", "developer")).context.close();
    const [ada, bob] = [await logIn("ada", "administrator"), await logIn("bob", "administrator")];
    const aud = await logIn("aud", "auditor");
    for (const name of ["billing", "retired"])
      await cluster.api("POST /machines", { name, grants: { policies: ["application-production"], ttl_ms: 60_000 } });

    await useSmallPages(aud, "access-reviews/1/entries");
    await aud.click("Access reviews");
    await aud.sees("No access review yet");
    assert.equal(await buttons(aud, "Start a review"), 0);
    await ada.go("posture/review");
    await ada.click("Start a review");
    await ada.submit("Start");
    await ada.sees("6 entries need a decision");
    await ada.row(/^ada@example.org.* administrator .*pending Needs another reviewer/);
    assert.equal(await buttons(ada, "Finish the review"), 0);

    for (const name of [ANA, "machine/retired"]) await ada.page.getByRole("checkbox", { name }).press("Space");
    await ada.sees("2 selected");
    await inspect(ada, "review-open");
    await ada.page.getByRole("button", { name: "Remove the selected" }).press("Enter");
    await inspect(ada, "review-remove");
    await ada.submit("Remove", { Reason: MARKUP });
    await ada.sees("4 entries need a decision");

    // A selected row that the search hides is not decided.
    await ada.page.getByLabel("Select all undecided").check();
    await ada.fill({ "Search entries": "example.org" });
    await ada.sees("2 selected");
    await ada.click("Keep the selected");
    await ada.submit("Keep");
    await eventually(async () => (await cluster.api("GET /access-reviews")).reviews[0].removed === 2);
    const [removed, kept, pending] = ["removed", "kept", "pending"];
    assert.deepEqual(await states(), {
      ada: pending,
      ana: removed,
      aud: kept,
      bob: kept,
      "machine/billing": pending,
      "machine/retired": removed,
    });
    assert.deepEqual(
      (await cluster.api("GET /machines")).machines.map(({ name }) => name),
      ["billing"],
    );

    await aud.page.reload();
    await aud.sees("2 entries need a decision");
    assert.equal((await buttons(aud, /^(Keep|Remove|Finish) /)) + (await aud.page.getByRole("checkbox").count()), 0);

    await bob.go("posture/review");
    await bob.isAccessibleText();
    await inspect(bob, "review-partly");
    await bob.click("Undecided");
    for (const name of [ADA, "machine/billing"]) {
      await bob.click(`Keep ${name}`);
      await bob.submit("Keep");
    }
    await bob.click("Finish the review");
    await bob.submit("Finish");
    await bob.click("Start a review");
    await bob.submit("Start");

    await aud.page.reload();
    await aud.click("Access review 1");
    await aud.row(/^ana@example.org.*removed by ada@example.org/);
    await aud.isAccessibleText();
    await inspect(aud, "review-auditor");
    const [header, ...lines] = (await aud.download("Export as CSV")).trim().split("\r\n");
    cluster.cli("policy", "review", "--show", "1", "--out", cluster.file("review.csv"));
    const fromCli = readFileSync(cluster.file("review.csv"), "utf8").trim().split(/\r?\n/);
    assert.equal(header.replaceAll('"', ""), fromCli[0].replaceAll('"', ""));
    assert.equal(lines.length, 6);
    assert.match(
      lines.find((line) => line.includes(ANA)),
      /^1,"20\d\d-.*"default \| developer".*"removed".*ada@example.org.*"'=<img/,
    );

    await aud.click("Unused permissions");
    await aud.sees("Smaller policies");
    assert.deepEqual([...ada.denied, ...bob.denied, ...aud.denied], []);
  },
  EMPTY_CLUSTER,
);
