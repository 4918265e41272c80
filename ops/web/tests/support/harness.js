// Tests run one after another, and share a cluster and a browser.
import assert from "node:assert/strict";
import { after } from "node:test";
import { findProgram, launchBrowser, openTab } from "./browser.js";
import { Cluster } from "./cluster.js";
import { reportedTest } from "./report.js";

/** This node logs out after `IDLE_SECONDS`. */
export const IDLE_NODE = 3;
export const IDLE_SECONDS = 8;

export let cluster;
let browser;
let starting;
let size;

/** Tests share a cluster until one needs another size, or a cluster of its own. */
async function prepare(nodes, isAlone, start) {
  browser ??= await launchBrowser();
  if (nodes !== size || isAlone) {
    await cluster?.stop();
    [size, starting] = [
      isAlone ? undefined : nodes,
      start ? start() : Cluster.start(nodes, { [IDLE_NODE]: [`ui.idle_timeout_seconds=${IDLE_SECONDS}`] }),
    ];
  }
  cluster = await starting;
}
after(() => Promise.all([browser?.close(), cluster?.stop()]));

/** Skips the login form, which has its own tests. */
async function sessionCookie(user) {
  const token = user === "root" ? cluster.root : await cluster.logIn(user);
  const { headers } = await cluster.send("POST /ui/session", { token, headers: { "x-holdfast-ui": "1" } });
  const [name, value] = headers["set-cookie"][0].split(/[=;]/);
  return { name, value, url: cluster.url(), secure: true, httpOnly: true, sameSite: "Strict" };
}

/**
 * A test that gets `open(user, options)`, which returns a tab: logged in, unless `user` is null. `needs` names programs,
 * and `start` starts a cluster of its own.
 */
export function scenario(name, body, { needs = [], nodes = 1, start, isAlone = Boolean(start) } = {}) {
  reportedTest(name, async (context) => {
    const missing = [needs].flat().find((program) => !findProgram(program));
    if (missing) {
      assert(!process.env.CI, `${missing} is missing`);
      context.skip(`NOT CHECKED: ${missing} is missing`);
      return "skipped";
    }
    await prepare(nodes, isAlone, start);
    const tabs = [];
    async function open(user = "root", { node = 1, origin = cluster.publicUrl ?? cluster.url(node), ...options } = {}) {
      const tab = await openTab(browser, origin, options);
      tabs.push(tab);
      if (user) await tab.context.addCookies([await sessionCookie(user)]);
      return tab;
    }
    try {
      await body(open);
      assert.deepEqual(
        tabs.flatMap(({ errors }) => errors),
        [],
      );
    } catch (error) {
      for (const { page } of tabs)
        context.diagnostic(
          `${page.url()}\n${(
            await page
              .locator("body")
              .innerText({ timeout: 1000 })
              .catch(() => "")
          ).slice(-1200)}`,
        );
      throw error;
    } finally {
      await Promise.all(tabs.map((tab) => tab.context.close()));
    }
  });
}
