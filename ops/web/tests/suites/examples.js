// Every page of the screenshots, including those that need stores, pipeline runs and other data that the sample lacks.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { BIN } from "../support/cluster.js";
import { addExamples } from "../support/examples.js";
import { cluster, scenario } from "../support/harness.js";
import { show, views } from "../support/views.js";

/** Unknown commands and flags are refused before --help is seen. RECORD is a placeholder for a number. */
function fails(command) {
  try {
    return !execFileSync("sh", ["-c", `${BIN}/${command.replace("RECORD", "1").replace(" -- COMMAND", "")} --help`], {
      stdio: "pipe",
    });
  } catch {
    return true;
  }
}

scenario(
  "axe finds nothing on the pages with more data, and the command line accepts every page's commands",
  async (open) => {
    const [tab, commands, examples] = [await open(), new Set(), await addExamples(cluster)];
    const empty = [
      ["", "rotation/staging"],
      ["", "proxies/staging"],
      ["", "stores/staging"],
      ["", "secrets/staging?folder=empty/"],
    ];
    for (const view of [...(await views(cluster)), ...empty, ...examples]) {
      await show(tab, view);
      for (const command of await tab.page.locator(".command code").allInnerTexts()) commands.add(command);
      if (examples.includes(view)) await tab.isAccessibleText();
    }
    const own = [...commands].flatMap((command) => command.split(/; | && /)).filter((command) => command.startsWith("holdfast "));
    assert(own.length > 20);
    assert(fails("holdfast secret lst") && fails("holdfast secret list --no-such-flag"));
    assert.deepEqual(own.filter(fails), []);
  },
  { isAlone: true },
);
