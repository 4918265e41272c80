// The tests of the roles. They get browsers and no API client: even the first policy is written in the UI, with the root token.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { cluster, scenario } from "./harness.js";
import { startBehindNginx } from "./nginx.js";

/** Fills in the policy editor, and saves. A rule is `ENVIRONMENT:PATH:CAPABILITY,…`, after `!` if it denies. */
export async function submitPolicy(tab, name, ...rules) {
  await tab.go(`access/policies/${name}?new=true`);
  for (const [index, rule] of rules.entries()) {
    if (index > 0) await tab.click("Add rule");
    const [environment, path, list] = rule.replace("!", "").split(":");
    const editor = tab.page.getByRole("group", { name: `Rule ${index + 1}` });
    await editor.getByLabel("Environment").fill(environment);
    await editor.getByLabel("Path pattern").fill(path);
    const [wanted, preset] = [list.split(","), ["read", "list"]];
    const toggles = [...wanted, ...preset].filter((word) => wanted.includes(word) !== preset.includes(word));
    for (const word of rule.startsWith("!") ? ["Deny", ...toggles] : toggles)
      await editor.getByText(word, { exact: true }).press("Enter");
  }
  await tab.click("Save policy");
}

/** As `submitPolicy`, and waits until the policy is stored. */
export async function writePolicy(tab, name, ...rules) {
  await submitPolicy(tab, name, ...rules);
  await tab.sees(/^Version 1$/);
}

export async function createSecret(tab, environment, path, value) {
  await tab.go(`secrets/${environment}`);
  await tab.click("New secret");
  if (typeof value === "object") await tab.click("JSON");
  await tab.submit("Save", { Path: path, Value: typeof value === "object" ? JSON.stringify(value) : value });
}

/** Reveals the secret of the current page, and returns its text, or the texts of its fields. */
export async function reveal(tab) {
  await tab.click("Reveal");
  await tab.sees("It is hidden again");
  return tab.page.locator("code.value").allTextContents();
}

/** Returns the link. */
export async function invite(tab, name, policies, { requiresTotp = false } = {}) {
  await tab.go("access/users");
  await tab.click("Invite user");
  await tab.page.getByRole("checkbox", { name: "Require a second factor" }).setChecked(requiresTotp);
  await tab.submit("Create link", { Name: name, Policies: policies });
  return tab.credential();
}

export const newPassword = (password) => ({ "New password": password, "Repeat the new password": password });

/** Runs axe. With WEB_SCREENSHOTS, it does so light and dark, on a desktop and a phone, and saves pictures in that directory. */
export async function inspect(tab, name) {
  const [{ page }, directory] = [tab, process.env.WEB_SCREENSHOTS];
  async function check() {
    await tab.settled();
    assert.deepEqual(await tab.violations(), [], name);
    assert(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} scrolls sideways`);
  }
  if (!directory) return check();
  const viewport = page.viewportSize();
  for (const colorScheme of ["dark", "light"]) {
    for (const width of [390, 1280]) {
      await Promise.all([page.emulateMedia({ colorScheme }), page.setViewportSize({ width, height: 800 })]);
      await check();
      await page.screenshot({ path: join(directory, `${name}-${colorScheme}-${width}.png`) });
    }
  }
  await page.setViewportSize(viewport);
}

export function assertNotLogged(link) {
  const logs = ["nginx.log", "node1.log"].map((name) => readFileSync(cluster.file(name), "utf8")).join();
  assert.match(logs, /POST \/holdfast\/api\/v1\/\w+\/lookup/);
  assert(!logs.includes(link.slice(-24)), "the link's token is in a log");
}

/** A test that starts with an empty cluster behind nginx. It fails if a page of a team member asks for something that is denied. */
export function role(name, body, needs = []) {
  async function run(open) {
    const [root, denied] = [await open(null), []];
    await root.page.goto(`${cluster.publicUrl}/`);
    await root.logIn({ Token: cluster.root });
    /** Invites a user, and returns their browser after they have accepted. */
    async function member(user, policies, options) {
      const tab = await open(null, options);
      tab.page.on("response", (response) => response.status() === 403 && denied.push(`${user}: ${response.url()}`));

      await tab.page.goto(await invite(root, user, policies));
      await tab.page.getByLabel("Set up a second factor").uncheck();
      await tab.fill(newPassword(cluster.password));
      await tab.click("Save and log in");
      await tab.sees(`Logged in as ${user}`);
      return tab;
    }
    await body({ root, member, visitor: (options) => open(null, options), password: cluster.password });
    assert.deepEqual(denied, []);
  }
  scenario(`quick: role: ${name}`, run, { needs: ["nginx", ...needs], start: startBehindNginx });
}
