// Daily tasks from the overview, with the starter policies and single sign-on: how many clicks each takes, and what it reads.
import assert from "node:assert/strict";
import { clipboardOf, putAll, records } from "../support/grid.js";
import { cluster, scenario } from "../support/harness.js";
import { EMPTY_CLUSTER, setUpTeam } from "../support/starters.js";

/** Does a task from the overview, and fails if the browser got more than `most` clicks. */
async function within(most, name, tab, task) {
  await tab.go("");
  await tab.page.reload();
  await tab.settled();
  const counter = await tab.page.evaluateHandle(() => {
    const seen = { clicks: 0 };
    addEventListener("pointerdown", () => seen.clicks++, { capture: true });
    return seen;
  });
  await task();
  const { clicks } = await counter.jsonValue();
  console.log(`${name}: ${clicks} clicks`);
  assert(clicks > 0 && clicks <= most, `${name} took ${clicks} clicks`);
}

/** Types into the cell's editor, which must have the focus: reaching it would be another click. */
async function change(tab, place, value) {
  await tab.click(`Edit ${place}`);
  await tab.page.locator(".cell-editor textarea:focus").waitFor();
  await tab.page.keyboard.type(value);
}

/** Every value that someone other than the test's own root token has read. */
async function reads() {
  const all = await records("operation=secret.read");
  return all
    .filter(({ actor }) => actor !== "root")
    .map(({ actor_name, environment, subject }) => `${actor_name.split("@")[0]} ${environment}:${subject}`)
    .sort();
}

scenario(
  "tasks: daily work takes few clicks, and the audit log has a read for exactly what was revealed or copied",
  async (open) => {
    const logIn = await setUpTeam(open);
    const everywhere = { DATABASE_URL: "postgres://db/shop", LOG_LEVEL: "info", STRIPE_KEY: "stripe" };
    const newer = { QUEUE_URL: "amqp://queue", SENTRY_DSN: "https://sentry.example/1" };
    await putAll("app/", {
      development: { ...everywhere, ...newer },
      staging: { ...everywhere, ...newer, STRIPE_KEY: "of staging" },
      production: { ...everywhere, STRIPE_KEY: "of production" },
    });
    const [ana, ben, ada] = [
      await logIn("ana", "developer"),
      await logIn("ben", "developer"),
      await logIn("ada", "administrator"),
    ];
    const expected = [];
    async function hasRead(...more) {
      expected.push(...more);
      assert.deepEqual(await reads(), expected.toSorted());
    }

    await within(3, "copy a staging value", ana, async () => {
      await ana.click("app");
      await ana.click("Copy app/STRIPE_KEY in staging");
      await ana.sees("Copied");
    });
    assert.equal(await clipboardOf(ana), "of staging");
    await hasRead("ana staging:app/STRIPE_KEY");

    await within(8, "change three values in two environments", ana, async () => {
      await ana.click("app");
      await change(ana, "app/LOG_LEVEL in development", "debug");
      await change(ana, "app/LOG_LEVEL in staging", "warn");
      await change(ana, "app/DATABASE_URL in staging", "postgres://db2/shop");
      await ana.click("Review and save");
      await ana.submit("Save 3 changes");
    });
    assert.equal(await cluster.read("development", "app/LOG_LEVEL"), "debug");
    assert.equal(await cluster.read("staging", "app/LOG_LEVEL"), "warn");
    assert.equal(await cluster.read("staging", "app/DATABASE_URL"), "postgres://db2/shop");
    await hasRead();

    await within(6, "add to production what it lacks, as a request", ana, async () => {
      await ana.click("app");
      await ana.click("Add 2 missing to production");
      await ana.submit("Request promotion");
      await ana.sees("0 of 1");
    });
    await assert.rejects(cluster.read("production", "app/QUEUE_URL"), /404/);
    await hasRead();

    await within(4, "review, approve and apply it", ben, async () => {
      await ben.click(/^Review promotion/);
      await ben.click("Reveal");
      await ben.sees(newer.SENTRY_DSN);
      await hasRead("ben staging:app/QUEUE_URL", "ben staging:app/SENTRY_DSN");
      await ben.click("Approve and apply");
      await ben.submit("Approve and apply");
    });
    for (const [name, value] of Object.entries(newer)) assert.equal(await cluster.read("production", `app/${name}`), value);
    await hasRead();

    await within(5, "ask for two hours of access to a secret", ana, async () => {
      await ana.click("app");
      await ana.click("Request access to app/STRIPE_KEY in production");
      await ana.page.getByRole("button", { name: "2 hours" }).click();
      await ana.submit("Request access");
      await ana.sees(/Access lasts\s*2h/);
    });
    await ana.go("");
    await ana.page.reload();
    await ana.sees(/grant application-production to ana@example.org.* for 2h/);
    await within(4, "grant that access", ada, async () => {
      await ada.click(/^Review change/);
      await ada.click("Approve and apply");
      await ada.submit("Approve and apply");
    });
    await hasRead();
    await within(2, "reveal the secret", ana, async () => {
      await ana.click("app");
      await ana.click("Reveal app/STRIPE_KEY in production");
      await ana.sees("of production");
    });
    await hasRead("ana production:app/STRIPE_KEY");
    assert.deepEqual(
      [ana, ben, ada].flatMap(({ denied }) => denied),
      [],
    );
  },
  EMPTY_CLUSTER,
);
