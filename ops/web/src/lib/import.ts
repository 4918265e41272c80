// Reads dotenv and JSON. Where dotenv parsers disagree about a line, it is refused: `holdfast import` knows more forms.
import { variableName } from "./export";
import { isObject, parseObject } from "./json";
import type { Value } from "./values";

/** One transaction holds this many secrets. */
export const IMPORT_SECRETS_MAX = 128;
const IMPORT_BYTES_MAX = 2 << 20;
const ESCAPES: Record<string, string> = { n: "\n", r: "\r", t: "\t", '"': '"', "\\": "\\", $: "$", "`": "`" };

/** Decodes UTF-8, or UTF-16 with a byte order mark, as Windows programs save it. */
export async function readText(file: File): Promise<string> {
  if (file.size > IMPORT_BYTES_MAX) throw new Error(`${file.name} is larger than 2 MiB. Use holdfast import.`);
  const data = new Uint8Array(await file.arrayBuffer());
  const encoding =
    data[0] === 0xff && data[1] === 0xfe ? "utf-16le" : data[0] === 0xfe && data[1] === 0xff ? "utf-16be" : "utf-8";
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(data);
    if (!text.includes("\0")) return text;
  } catch {
    // Reported below.
  }
  throw new Error(`${file.name} is not UTF-8 text. Save it as UTF-8.`);
}

export function parseImport(source: string): Map<string, Value> {
  // In a file with Unix line endings, a carriage return in quotes belongs to the value.
  const text = (/(?<!\r)\n/.test(source) ? source : source.replaceAll(/\r\n?/g, "\n")).replace(/^\uFEFF/, "");
  const secrets = text.trimStart().startsWith("{") ? parseJson(text) : parseDotenv(text);
  if (secrets.size === 0) throw new Error("There is nothing to import. Write one NAME=value on each line.");
  if (secrets.size > IMPORT_SECRETS_MAX) {
    throw new Error(
      `These are ${secrets.size} secrets, and this page imports ${IMPORT_SECRETS_MAX} at a time. Use holdfast import.`,
    );
  }
  return secrets;
}

/** A download writes `api-key` as `API_KEY`. This gives such variables the names of their secrets again, as `holdfast import` does. */
export function withExistingNames(secrets: Map<string, Value>, existing: Set<string>): [name: string, value: Value][] {
  const others = [...existing].filter((name) => !secrets.has(name) && secrets.has(variableName(name)));
  return Array.from(secrets, ([name, value]) => {
    const origins = existing.has(name) ? [] : others.filter((other) => variableName(other) === name);
    if (origins.length > 1) throw new Error(`${name} is the variable of ${origins.join(" and ")}. Write the name that you mean.`);
    return [origins[0] ?? name, value];
  });
}

function parseJson(text: string): Map<string, Value> {
  const entries = Object.entries(parseObject(text)).map(([name, value]): [string, Value] => {
    if (value === null) throw new Error(`${name} is null. Write "" for an empty value.`);
    return [name, typeof value === "string" || isObject(value) ? value : JSON.stringify(value)];
  });
  return new Map(entries);
}

function parseDotenv(text: string): Map<string, Value> {
  const secrets = new Map<string, Value>();
  const entry =
    /[ \t]*(?:#.*|(?:export[ \t]+)?([\w./-]+)[ \t]*=(?:[ \t]*(?:'([^']*)'|"((?:[^"\\]|\\[^])*)")[ \t]*(#.*)?|([^\r\n]*)))?(?:\r\n?|\n|$)/y;
  while (entry.lastIndex < text.length) {
    const start = entry.lastIndex;
    const fail = (why: string) => new Error(`Line ${text.slice(0, start).split("\n").length}: ${why}`);
    const match = entry.exec(text);
    if (!match) throw fail("expected NAME=value. For YAML and CSV, use holdfast import.");
    const [, name, single, double, comment, bare = ""] = match;
    if (!name) continue;
    if (secrets.has(name)) throw fail(`${name} appears twice.`);
    if (/^\s*["'`“‘]/.test(bare)) throw fail(`the quotes around the value of ${name} are unbalanced or not plain quotes.`);
    if (bare.includes("#")) throw fail(`# may be a comment or part of the value of ${name}. Put the value in quotes.`);
    if (bare.endsWith("\\")) throw fail(`the value of ${name} ends with a backslash. Put it in single quotes.`);
    const unescaped = double?.replaceAll(/\\([^])/g, (_, letter: string) => {
      const replacement = ESCAPES[letter];
      if (replacement === undefined) throw fail(`the value of ${name} has an unknown escape. Put it in single quotes.`);
      return replacement;
    });
    const value = single ?? unescaped ?? bare.replaceAll(/^[ \t]+|[ \t]+$/g, "");
    // `holdfast export` marks secrets that have fields.
    secrets.set(name, comment?.trim() === "# holdfast: fields" ? parseObject(value) : value);
  }
  return secrets;
}
