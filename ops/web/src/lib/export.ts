// Writes a .env file with the names and quotes of `holdfast export --variables`. A browser test compares the two.
import { isBinary, type Value } from "./values";

/** A user who may write one secret must not decide what runs on the machine that loads the file. */
const CONTROLS_PROGRAMS = new RegExp(
  "^(PATH|HOME|SHELL|IFS|BASH_ENV|BUN_OPTIONS|DOTNET_STARTUP_HOOKS|ELIXIR_ERL_OPTIONS|(GNU)?MAKEFLAGS|JAVA_TOOL_OPTIONS|" +
    "(JDK)?_JAVA_OPTIONS|NODE_OPTIONS|PERL5DB|PERL5OPT|PS4|PYTHONWARNINGS|RUBYOPT|SHELLOPTS|ERL_.*FLAGS|" +
    "((DY)?LD_|LUA_INIT|P?NPM_CONFIG_).*)$",
);

export const variableName = (name: string): string => name.replaceAll(/\W/gu, "_").replace(/^\d/, "_$&").toUpperCase();

/** The value as a shell reads it, and whether the dotenv libraries of Node and Python read the same. */
function quoted(text: string): [written: string, isPortable: boolean] {
  if (/^[\w./:@%+,=-]*$/.test(text)) return [text, true];
  if (!/["\\$`]/.test(text) && /['\n]/.test(text)) return [`"${text}"`, !text.includes("\r")];
  if (!text.includes("'")) return [`'${text}'`, !/\r|\$\{|\\\\|\\$/.test(text)];
  return [`"${text.replaceAll(/["\\$`]/g, "\\$&")}"`, false];
}

/** The remarks name everything that is left out or may be misread. */
export function formatDotenv(secrets: [path: string, value: Value][]): { lines: string[]; remarks: string[] } {
  const [paths, lines, remarks] = [new Map<string, string>(), [] as string[], [] as string[]];
  for (const [path, value] of secrets) {
    const name = variableName(path);
    if (paths.has(name)) throw new Error(`${paths.get(name)} and ${path} would both be ${name}. Rename one of them.`);
    paths.set(name, path);
    const [text, mark] = typeof value === "string" ? [value, ""] : [JSON.stringify(value), " # holdfast: fields"];
    if (isBinary(value) || text.includes("\0")) remarks.push(`${path} was left out, because it is binary.`);
    else if (CONTROLS_PROGRAMS.test(name)) remarks.push(`${path} was left out, because ${name} controls how programs run.`);
    else {
      const [written, isPortable] = quoted(text);
      if (!isPortable) remarks.push(`${name} is quoted for shells. A dotenv library may read another value.`);
      lines.push(`${name}=${written}${mark}\n`);
    }
  }
  return { lines, remarks };
}
