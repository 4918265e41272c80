// @ts-check
// Ends the run with `holdfast pipeline end`, whatever became of the job. If that fails, the step fails: the run still has access.

import { holdfast, input, step } from "./runner.mjs";

/**
 * What the main step saved.
 * @typedef {{ pipeline: string, program: string, holds: boolean, location: Record<string, string | null> }} Run
 */

step(() => {
  // Without it, the main step failed before it asked for a run.
  if (!process.env.STATE_run) return;
  /** @type {Run} */
  const { pipeline, program, holds, location } = JSON.parse(process.env.STATE_run);
  const env = { ...process.env };
  for (const [name, value] of Object.entries(location)) env[name] = value ?? undefined;
  const flags = [`--outcome=${input("job-status")}`, "--output=table", ...(holds ? [] : ["--no-hold"])];
  holdfast(program, ["pipeline", "end", ...flags, "--", pipeline], { env });
});
