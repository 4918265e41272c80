// Saves a picture of every page in light, in dark and on a phone to target/web-screenshots, and updates those of the manual.
// Usage: npm run screenshots [-- NAME…]
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { launchBrowser, openTab } from "./support/browser.js";
import { Cluster, ROOT } from "./support/cluster.js";
import { addExamples } from "./support/examples.js";
import { show, views } from "./support/views.js";

const MANUAL = ["secrets-light", "break-glass-dark", "policy-light", "stores-light"];
const [DESKTOP, PHONE] = [
  { width: 1280, height: 800 },
  { width: 390, height: 800 },
];
const LOOKS = [
  ["light", "light", DESKTOP],
  ["dark", "dark", DESKTOP],
  ["phone", "light", PHONE],
];

/** The folder in the README's picture: each secret's values in development, staging and production. */
const SHOP = {
  API_URL: ["http://localhost:8080", "https://staging.shop.test", "https://api.shop.test"],
  DATABASE_URL: ["dev", "staging", "production"],
  LOG_LEVEL: ["debug", "info", "info"],
  QUEUE_URL: ["dev", "staging"],
  SENTRY_DSN: ["dev", "staging"],
  STRIPE_KEY: ["dev", "staging", "production"],
};

async function showShop(tab, cluster) {
  for (const [name, values] of Object.entries(SHOP))
    for (const [index, value] of values.entries())
      await cluster.put(["development", "staging", "production"][index], `shop/${name}`, value);
  await show(tab, ["", "secrets?folder=shop/", "Reveal and compare shop/API_URL", "Reveal and compare shop/LOG_LEVEL"]);
  await tab.click("Edit shop/QUEUE_URL in staging");
  await tab.page.keyboard.type("amqp://queue.shop.test\n");
  await tab.sees("Hide 6 values");
  await tab.page.locator("h1").click();
}

const [wanted, directory] = [process.argv.slice(2), join(ROOT, "target/web-screenshots")];
const cluster = await Cluster.start(1);
const browser = await launchBrowser();
mkdirSync(directory, { recursive: true });
mkdirSync(join(ROOT, "ops/docs/images"), { recursive: true });
try {
  const tab = await openTab(browser, cluster.url());
  async function capture(name) {
    for (const [look, colorScheme, viewport] of LOOKS) {
      await Promise.all([tab.page.emulateMedia({ colorScheme }), tab.page.setViewportSize(viewport)]);
      const path = join(directory, `${name}-${look}.png`);
      await tab.page.screenshot({ path });
      if (MANUAL.includes(`${name}-${look}`)) copyFileSync(path, join(ROOT, `ops/docs/images/web-${name}.png`));
    }
    await tab.page.setViewportSize(DESKTOP);
  }
  async function captureViews(all) {
    for (const view of all.filter(([name]) => wanted.length === 0 || wanted.includes(name))) {
      await show(tab, view);
      await tab.page.mouse.move(0, 0);
      await capture(view[0]);
    }
  }
  await cluster.api("POST /snapshots", {});
  const examples = await addExamples(cluster);
  await tab.go("");
  await capture("login");
  await tab.logIn({ Token: cluster.root });
  await captureViews([...(await views(cluster)), ...examples]);
  if (wanted.length === 0 || wanted.includes("secrets")) {
    await showShop(tab, cluster);
    await capture("secrets");
  }
  console.log(`The pictures are in ${directory}`);
} finally {
  await Promise.all([browser.close(), cluster.stop()]);
}
