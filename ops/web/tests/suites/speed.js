import assert from "node:assert/strict";
import { cluster, scenario } from "../support/harness.js";

const SECRETS = 100_000;

scenario("quick: the first page needs at most 100 kB of compressed JavaScript", async () => {
  const scripts = [...String((await cluster.send("GET /ui/")).data).matchAll(/<script[^>]* src="([^"]+)"/g)].map(
    ([, path]) => path,
  );
  assert.deepEqual(scripts, ["/ui/app.js"]);
  const { data, headers } = await cluster.send("GET /ui/app.js", { headers: { "accept-encoding": "gzip, br" } });
  console.log(`app.js is ${data.length} bytes as served`);
  assert(headers["content-encoding"] === "gzip" && data.length > 10_000 && data.length <= 100_000);
});

/** The processor time of the longest task on the page's main thread, which other programs on the machine do not inflate. */
async function longestTaskMs({ page, context }, action) {
  const browser = context.browser();
  await browser.startTracing(page, { categories: ["disabled-by-default-devtools.timeline"] });
  await action();
  const { traceEvents } = JSON.parse(await browser.stopTracing());
  const main = new Set(traceEvents.filter(({ args }) => args?.name === "CrRendererMain").map(({ pid, tid }) => `${pid} ${tid}`));
  return Math.max(
    ...traceEvents
      .filter(({ name, pid, tid }) => name === "RunTask" && main.has(`${pid} ${tid}`))
      .map(({ tdur = 0 }) => tdur / 1000),
  );
}

scenario("a list of 100,000 secrets scrolls and filters without a pause over 50 ms", async (open) => {
  // This measures the browser. The listing repeats a real entry, because a debug server needs minutes to store so many.
  const [{ secret }] = (await cluster.api("GET /environments/production/secrets?recursive=true")).entries.filter(
    ({ path }) => path === "orders/database",
  );
  const pathOf = (index) =>
    `team-${String(Math.floor(index / 200)).padStart(3, "0")}/service-${Math.floor(index / 20) % 10}/key-${index}`;
  const tab = await open();
  await tab.page.route(/staging\/secrets\?/, (route) => {
    const query = new URL(route.request().url()).searchParams;
    const [start, limit] = [Number(query.get("cursor")), Number(query.get("limit"))];
    const entries = Array.from({ length: limit }, (_, offset) => ({
      path: pathOf(start + offset),
      secret: { ...secret, path: pathOf(start + offset) },
    }));
    return route.fulfill({ json: { entries, next_cursor: start + limit < SECRETS ? String(start + limit) : "" } });
  });
  await tab.go("secrets/staging");
  await tab.sees(/^100,000 secrets$/);
  const frame = () => tab.page.evaluate(() => new Promise(requestAnimationFrame));

  const busy = () =>
    tab.page.evaluate(
      () => new Promise((done) => setTimeout(() => done(Array.from({ length: 3e5 }, Math.random).sort().length))),
    );
  assert((await longestTaskMs(tab, busy)) > 50, "the measurement sees a long task");

  const scrolling = await longestTaskMs(tab, async () => {
    for (let step = 1; step <= 40; step++) {
      await tab.page.evaluate(
        (share) => ((list) => list.scrollTo(0, list.scrollHeight * share))(document.querySelector(".virtual")),
        step / 40,
      );
      await frame();
    }
  });
  await tab.sees("key-99999");
  await tab.page.getByLabel("Search secrets").focus();
  const filtering = await longestTaskMs(tab, async () => {
    for (const key of [..."postgres key-7777", "Backspace", "7", "7"]) await tab.page.keyboard.press(key).then(frame);
  });
  await tab.sees(/^1 secret$/);
  console.log(`longest task: scrolling ${scrolling} ms, filtering ${filtering} ms`);
  assert(scrolling <= 50 && filtering <= 50);
});
