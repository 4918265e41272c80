// Chromium, and the steps that most tests share.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import axe from "axe-core";
import { chromium } from "playwright-core";

const FLAGS = [
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

export function findProgram(name) {
  return [...process.env.PATH.split(delimiter), "/usr/sbin"].map((directory) => join(directory, name)).find(existsSync);
}

export function launchBrowser() {
  const executablePath = process.env.CHROMIUM ?? findProgram("chromium-headless-shell") ?? findProgram("chromium");
  assert(executablePath, "chromium is not on PATH: install it, or set CHROMIUM");
  return chromium.launch({ executablePath, args: FLAGS });
}

/** With WEB_DIST, the files in that directory replace those in the server, whose headers stay. This needs no Rust build. */
async function useLocalBuild(context) {
  await context.route(/\/ui\/(\w+\.js|app\.css|icon\.svg)?(\?.*)?$/, async (route) => {
    // All scripts have the same headers, and the server may lack a script that the build has added.
    const url = route
      .request()
      .url()
      .replace(/\/\w+\.js(?=$|\?)/, "/app.js");
    const response = await route.fetch({ url, headers: { "accept-encoding": "identity" } }).catch(() => null);
    if (!response?.ok()) return route.continue();
    const { "content-length": _length, etag: _etag, ...headers } = response.headers();
    const name = new URL(route.request().url()).pathname.split("/ui/")[1] || "index.html";
    await route.fulfill({ headers, body: readFileSync(join(process.env.WEB_DIST, name)) });
  });
}

/** A browser profile of its own. `errors` collects exceptions and violations of the content security policy. */
export async function openTab(browser, origin, options = {}) {
  const context = await browser.newContext({
    ignoreHTTPSErrors: true,
    viewport: { width: 1280, height: 800 },
    locale: "en-GB",
    reducedMotion: "reduce",
    ...options,
  });
  context.setDefaultTimeout(Number(process.env.WEB_TIMEOUT_MS ?? 60_000));
  if (process.env.WEB_DIST) await useLocalBuild(context);
  const page = await context.newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(error.message));
  page.on("console", (message) => /Content Security|Trusted/.test(message.text()) && errors.push(message.text()));
  const dialog = page.locator("dialog[open]:visible");
  const scope = async () => ((await dialog.count()) > 0 ? dialog : page);
  const tab = {
    page,
    context,
    errors,
    async go(route) {
      await page.goto(`${origin}/ui/#/${route}`);
      await tab.settled();
    },
    async settled() {
      await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
      await page.locator("h1:visible").first().waitFor();
      await page.locator("[role=progressbar]:visible").first().waitFor({ state: "detached" });
    },
    /** Clicks a button or link, in the dialog if one is open. */
    async click(name) {
      const within = await scope();
      await within
        .getByRole("button", { name, exact: true })
        .or(within.getByRole("link", { name, exact: true }))
        .first()
        .click();
    },
    async fill(values) {
      for (const [label, value] of Object.entries(values)) await (await scope()).getByLabel(label, { exact: true }).fill(value);
    },
    /** Reveals the credential or link that a dialog shows once, and closes the dialog. */
    async credential() {
      await tab.sees("Copy it now");
      await tab.click("Reveal");
      const text = await dialog.locator("code.value:not(:has(.mask))").innerText();
      await tab.submit("Close");
      return text;
    },
    /** Clicks, and returns the text of the file that this downloads. */
    async download(name) {
      const [file] = await Promise.all([page.waitForEvent("download"), tab.click(name)]);
      return readFileSync(await file.path(), "utf8");
    },
    row: (name) => page.getByRole("row", { name }).first().waitFor(),
    /** Submits the open dialog, and waits until it has closed. */
    async submit(name, values = {}) {
      const dialog = await page.locator("dialog[open]").elementHandle();
      await tab.fill(values);
      await tab.click(name);
      await dialog.waitForElementState("hidden");
    },
    /** The same for an edit that has to be confirmed. */
    async submitRisky(name, values) {
      await Promise.all([tab.submit(name, values), page.getByRole("button", { name: "Apply anyway" }).click()]);
    },
    sees: (text) => page.getByText(text).filter({ visible: true }).first().waitFor(),
    gone: (text) => page.getByText(text).first().waitFor({ state: "detached" }),
    async logIn(values, method = values.Token ? "Token" : "Password") {
      if (!page.url().startsWith(origin)) await tab.go("");
      await tab.click(method);
      await tab.fill(values);
      await tab.click("Log in");
      await page.locator(".sidebar").waitFor();
    },
    /** Fails if axe finds something on a dark phone or a light desktop, or if markup with the class `injected` became an element. */
    async isAccessibleText() {
      for (const [colorScheme, width] of [
        ["dark", 390],
        ["light", 1280],
      ]) {
        await Promise.all([page.emulateMedia({ colorScheme }), page.setViewportSize({ width, height: 800 })]);
        await tab.settled();
        assert.deepEqual(await tab.violations(), []);
        assert(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "the page scrolls sideways");
      }
      assert.equal(await page.locator(".injected").count(), 0);
    },
    /** Returns what axe finds in the page as it is now. */
    async violations() {
      if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
      const { violations } = await page.evaluate(() =>
        window.axe.run({ resultTypes: ["violations"], preload: false, rules: { "target-size": { enabled: true } } }),
      );
      return violations.flatMap(({ id, nodes }) =>
        nodes.slice(0, 3).map((node) => `${id}: ${node.html.slice(0, 160)} ${node.failureSummary}`),
      );
    },
  };
  return tab;
}
