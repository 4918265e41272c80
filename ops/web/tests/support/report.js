// Connects the browser tests to ops/test.sh, which selects them by name and reads their outcomes and prices.
import { execFileSync } from "node:child_process";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const FOLDER = process.env.TEST_JOB_FOLDER;
const JOB_CPU = fileURLToPath(new URL("../../../testrunner/plugin/job_cpu.py", import.meta.url));

const cpuSeconds = () => Number(execFileSync("python3", ["-IS", JOB_CPU], { encoding: "utf8" }));

/** Declares a test. `body` returns "skipped" if it could not run. */
export function reportedTest(title, body) {
  if (!FOLDER) return test(title, body);
  const [file] = new Error().stack.match(/ops\/web\/tests\/(?!support\/)[^:]+/);
  const id = `${file}::${title}`;
  const { names } = JSON.parse(readFileSync(join(FOLDER, "selection.json"), "utf8"));
  if (!names.some((name) => id.includes(name))) return;
  test(title, async (context) => {
    const [began, cpuBefore] = [performance.now(), cpuSeconds()];
    let outcome = "failed";
    try {
      outcome = (await body(context)) ?? "passed";
    } finally {
      const price = { wall: (performance.now() - began) / 1000, cpu: cpuSeconds() - cpuBefore };
      appendFileSync(join(FOLDER, "report"), `${JSON.stringify({ id, outcome, output: "", ...price })}\n`);
    }
  });
}
