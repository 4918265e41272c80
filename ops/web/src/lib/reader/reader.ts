// Reads dotenv and JSON as `holdfast import` does. The tests of both use ops/cli/src/transfer/vectors.json.
// This folder is loaded on demand. It imports no code from outside, because app.js may come from a node of another release.
import type * as Json from "../json";
import type { Value } from "../values";
import { checkValue, hasReference, PLACEHOLDERS, REFERENCE, refuseEncrypted } from "./checks";
import { parseDotenv } from "./dotenv";
import { isEnvelope } from "./envelopes";

type JsonReader = Pick<typeof Json, "isObject" | "parseObject">;
type Entry = { name: string; value: Value; notes: string[] };

export interface Contents {
  secrets: Map<string, Value>;
  notes: string[];
  /** The names whose values are not the secret itself, such as references. */
  placeholders: string[];
}

/** One transaction holds this many secrets. */
const SECRETS_MAX = 128;
const BYTES_MAX = 2 << 20;

export async function read(file: Blob, json: JsonReader): Promise<Contents> {
  const text = await decode(file);
  refuseEncrypted("This text", text.trimStart());
  const entries: Entry[] = text.trimStart().startsWith("{")
    ? parseJson(text, json)
    : parseDotenv(text).map((entry) => (entry.hasFields ? { ...entry, value: json.parseObject(entry.value) } : entry));
  if (entries.length === 0) throw new Error("There is nothing to import. Write one NAME=value on each line.");
  if (entries.length > SECRETS_MAX)
    throw new Error(`These are ${entries.length} secrets, and this page imports ${SECRETS_MAX} at a time. Use holdfast import.`);
  const contents: Contents = { secrets: new Map(), notes: [], placeholders: [] };
  for (const { name: written, value, notes } of entries) {
    const name = written.replace(/^\/(?=.)/, "");
    if (contents.secrets.has(name)) throw new Error(`${name} and /${name} are the same secret. Remove one of them.`);
    contents.secrets.set(name, value);
    const found = new Set([...notes, ...checkValue(name, value)]);
    for (const note of found) contents.notes.push(`The value of ${name} ${note}`);
    if (PLACEHOLDERS.some((note) => found.has(note))) contents.placeholders.push(name);
  }
  return contents;
}

/** Decodes UTF-8, or UTF-16 as Windows programs save it. */
async function decode(file: Blob): Promise<string> {
  if (file.size > BYTES_MAX) throw new Error("This is larger than 2 MiB. Use holdfast import.");
  const data = new Uint8Array(await file.arrayBuffer());
  const [first, second] = data;
  const isLittleEndian = (first === 0xff && second === 0xfe) || second === 0;
  const isBigEndian = (first === 0xfe && second === 0xff) || first === 0;
  try {
    const text = new TextDecoder(isLittleEndian ? "utf-16le" : isBigEndian ? "utf-16be" : "utf-8", { fatal: true }).decode(data);
    if (!text.includes("\0")) return text;
  } catch {
    // Reported below.
  }
  throw new Error("This is not UTF-8 text. Save it as UTF-8.");
}

function parseJson(text: string, { isObject, parseObject }: JsonReader): Entry[] {
  const document = parseObject(text);
  if (isEnvelope(document))
    throw new Error("This is an export or another program's file, with the secrets nested inside. Use holdfast import.");
  return Object.entries(document).map(([name, value]) => {
    if (value === null) throw new Error(`${name} is null. Write "" for an empty value.`);
    const written = typeof value === "string" ? value : JSON.stringify(value);
    const notes = hasReference(written) ? [REFERENCE] : [];
    if (Array.isArray(value)) notes.push("is a list, and is stored as JSON text.");
    return { name, value: isObject(value) ? value : written, notes };
  });
}
