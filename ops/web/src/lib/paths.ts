// Like ops/cli/src/resolver/mistakes.rs, with the most common tokens. `CN=web` and `zone=eu` are paths.
const ASSIGNMENT = /(^|\/)[A-Z\d_]{3,}=+[^=]/;
const TOKEN = /(^|[/=:])(gh[oprsu]_|github_pat_|glpat-|hf[sw]?_|[rs]k_(live|test)_|sk-|whsec_|xox[bp]-)[\w-]*[A-Za-z\d]{20}/;

/** Refuses a value in place of a new path. The folders of `known`, which the form suggested, are not checked. */
export function newPath(path: string, known = ""): string {
  const folder = known.slice(0, known.lastIndexOf("/") + 1);
  const typed = path.startsWith(folder) ? path.slice(folder.length) : path;
  if (ASSIGNMENT.test(typed) || TOKEN.test(typed))
    throw new Error("The path looks like a value, so it was not sent. Enter only the name. If it is a path, use the CLI.");
  return path;
}
