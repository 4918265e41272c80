// @ts-check
// Opens the run with `holdfast pipeline begin`. That command masks and exports the secrets, so no value passes through this program.

import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { booleanInput, holdfast, input, listInput, record, runnerVariable, step } from "./runner.mjs";

/** They decide where holdfast keeps the run. The post step must find it even if a later step changes them. */
const RUN_LOCATION = ["HOME", "XDG_STATE_HOME", "HOLDFAST_JOB_ID"];

step(() => {
  const [pipeline, program] = [input("pipeline"), input("program")];
  if (!pipeline) throw new Error("the input pipeline is required: give the name of a Holdfast pipeline");
  if (!program) throw new Error("the input program is empty: leave it out, or give the path of holdfast");
  const [exports, holds] = [booleanInput("export"), booleanInput("hold")];
  const flags = [...exportFlags(exports), ...connectionFlags()];

  // Fails before the post step has anything to do if the program is missing, or too old to have pipelines.
  holdfast(program, ["pipeline", "begin", "--help"], { stdout: "pipe" });
  const location = Object.fromEntries(RUN_LOCATION.map((name) => [name, process.env[name] ?? null]));
  // Saved first, because the job may be cancelled while the run is being opened.
  record("GITHUB_STATE", "run", { pipeline, program, holds, location });

  const words = ["pipeline", "begin", ...flags, "--", pipeline];
  if (exports) {
    holdfast(program, words);
  } else {
    const run = JSON.parse(holdfast(program, words, { stdout: "pipe" }));
    record("GITHUB_OUTPUT", "run-id", run.id);
    console.log(`opened run ${run.id} of pipeline ${run.pipeline}, until ${run.expires_at} at the latest`);
  }
});

/**
 * Values are joined to their flag with `=`, so that none can become a flag itself.
 * @param {boolean} exports
 */
function exportFlags(exports) {
  const flags = [
    ...["only", "unmasked", "allow"].flatMap((name) => listInput(name).map((item) => `--${name}=${item}`)),
    ...listInput("env-file", /\n/).map((file) => `--env-file=${file}`),
    ...(booleanInput("keep-case") ? ["--keep-case"] : []),
  ];
  if (exports) return ["--export=github", "--output=table", ...flags];
  const unused = flags[0]?.slice(2).split("=")[0];
  if (unused) throw new Error(`the input ${unused} has no effect with export: false. Give --${unused} to holdfast pipeline run`);
  return ["--output=json"];
}

function connectionFlags() {
  const values = { addr: listInput("address").join(","), "ca-file": caFile(), audience: input("audience") };
  return Object.entries(values).flatMap(([flag, value]) => (value ? [`--${flag}=${value}`] : []));
}

/** Later steps read the file too. The runner empties its temporary folder after the job. */
function caFile() {
  const [text, given] = [input("ca-certificate"), input("ca-file")];
  if (!text) return given;
  if (given) throw new Error("give the input ca-certificate or ca-file, not both");
  if (!text.includes("-----BEGIN CERTIFICATE-----")) {
    throw new Error("the input ca-certificate contains no PEM certificate. Give the path of a file as ca-file");
  }
  const file = join(mkdtempSync(join(runnerVariable("RUNNER_TEMP"), "holdfast-")), "ca.pem");
  writeFileSync(file, `${text}\n`);
  return file;
}
