// The grammar of ops/cli/src/documents/dotenv.rs.
import { hasReference, REFERENCE, SPANS_ENTRIES } from "./checks";

interface Entry {
  name: string;
  value: string;
  /** `holdfast export` marks the JSON of a secret with fields. */
  hasFields: boolean;
  notes: string[];
}

const ESCAPES: Record<string, string> = { n: "\n", r: "\r", t: "\t", '"': '"', "\\": "\\", $: "$", "`": "`", "\n": "" };
const IGNORED = /(?:[^\S\uFEFF]|#[^\n]*)*/y;
const NAME = /(?:(export)[^\S\n]+)?([\w./-]+)[^\S\n\uFEFF]*=/y;
const QUOTED = /[ \t]*(?:'([^']*)'|`([^`]*)`|"((?:[^"\\]|\\[^])*)")[^\S\n]*(#[^\n]*)?(?=\n|$)/y;

export function parseDotenv(source: string): Entry[] {
  // In a file with Unix line endings, a carriage return in quotes belongs to the value.
  const text = /(?<!\r)\n/.test(source) ? source : source.replaceAll(source.includes("\n") ? "\r\n" : "\r", "\n");
  const entries = new Map<string, Entry & { expandable: string }>();
  let at = 0;
  function take(pattern: RegExp): (string | undefined)[] {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    at += match?.[0].length ?? 0;
    return match ?? [];
  }
  for (take(IGNORED); at < text.length; take(IGNORED)) {
    const start = at;
    const refuse = (why: string): never => {
      throw new Error(`Line ${text.slice(0, start).split("\n").length}: ${why}`);
    };
    const [, exported, name = refuse("expected NAME=value. For YAML and CSV, use holdfast import.")] = take(NAME);
    if (entries.has(name)) refuse(`${name} appears twice.`);
    const [quoted, single, backticked, double, comment = ""] = take(QUOTED);
    const notes: string[] = [];
    const value = quoted
      ? (single ?? backticked ?? unescaped(double ?? "", notes, refuse))
      : unquoted(take(/[^\n]*/y)[0] ?? "", notes, refuse);
    if (quoted && /\n[A-Za-z_]\w*=+[^=\r\n]/.test(value)) notes.push(SPANS_ENTRIES);
    if (!quoted && exported && /[ \t][A-Za-z_]\w*=/.test(value))
      refuse("put each variable on a line of its own, or quote the value.");
    if (!quoted && value.endsWith("\\") && take(/\n[ \t]+\S/y)[0]) refuse("write the value on one line, or in quotes.");
    const expandable = quoted ? (double ?? "").replaceAll("\\$", "") : value;
    entries.set(name, { name, value, hasFields: /^[# ]+holdfast: fields\s*$/.test(comment), notes, expandable });
  }
  for (const { expandable, notes } of entries.values()) {
    // Passwords contain dollar signs too, so `$NAME` is a reference only if the file defines the name.
    const names = expandable.match(/(?<=\$)[A-Za-z_]\w*/g);
    if (hasReference(expandable) || names?.some((name) => entries.has(name))) notes.push(REFERENCE);
  }
  return [...entries.values()];
}

function unquoted(line: string, notes: string[], refuse: (why: string) => never): string {
  if (/^[ \t]*["']/.test(line)) refuse("the quotes around the value are unbalanced.");
  if (/^[ \t]*[“”„‘’]/.test(line)) refuse("the value is in typographic quotes, not plain quotes.");
  if (/^[ \t]+#[^ \t#]/.test(line)) refuse("a value that begins with # needs quotes.");
  const [written = "", comment] = line.split(/[ \t]#/);
  const value = /[^ \t\r](?:[^]*[^ \t\r])?/.exec(written)?.[0] ?? "";
  if (/^<<[-~]*[A-Za-z]\w*$/.test(value)) refuse("the value is on the following lines. Start it on this line, in quotes.");
  if (value.includes("\r")) refuse("the value contains a carriage return. Put it in quotes.");
  if (value && comment !== undefined) notes.push("ends before #, and the rest is a comment. Use quotes to keep it.");
  if (value.startsWith("#")) notes.push("starts with #. It is kept, but other dotenv readers take it for a comment.");
  if (/[;,\\]$|^\$'/.test(value)) notes.push("is kept with its shell or list syntax.");
  return value;
}

function unescaped(body: string, notes: string[], refuse: (why: string) => never): string {
  const letters = Array.from(body.matchAll(/\\([^])/g), ([, letter = ""]) => letter);
  const hasLiteral = letters.some((letter) => !(letter in ESCAPES)) || /^[A-Za-z]:\\[^\\]/.test(body);
  if (hasLiteral && letters.some((letter) => "nrt\\".includes(letter)))
    refuse("the value mixes escapes with literal backslashes. Put it in single quotes.");
  if (letters.includes("\n")) notes.push("has a line that ends with a backslash, which joins it with the next line.");
  return body.replaceAll(/\\([^])/g, (written, letter: string) => ESCAPES[letter] ?? written);
}
