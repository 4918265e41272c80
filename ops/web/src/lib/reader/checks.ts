// The checks of ops/cli/src/transfer/values.rs. Each note completes "The value of NAME …".
import type { Value } from "../values";

export const REFERENCE = "has a reference, but variables are not expanded.";
export const SPANS_ENTRIES = "spans other entries. Is its closing quote missing?";
const MASKED = "looks like a placeholder or a masked secret.";
const DOTENVX = "looks encrypted by dotenvx, and is not decrypted.";
/** The notes by which a value is not the secret itself. */
export const PLACEHOLDERS = [REFERENCE, SPANS_ENTRIES, MASKED, DOTENVX];

const ENCRYPTED = /^(ENC\[(AES256_GCM|PKCS7),|\$ANSIBLE_VAULT;)/;
const NOTES: [RegExp, string][] = [
  [
    /^[A-Za-z]:\p{Cc}[^]|^[\p{L}\p{N}\\._$-]+\p{Cc}[\p{L}\p{N}\\._$-]+$|^\\[\p{L}\p{N}\\._$-]*(\p{Cc}[\p{L}\p{N}\\._$-]+)+$/u,
    "has a tab or line break where a backslash may be meant.",
  ],
  [
    /(?![\n\t]|\r\n)[\p{Cc}\xA0\xAD\u2000-\u200B\u200E\u200F\u2028-\u202F\u2060\u2066-\u2069\uFEFF]|^([ \t].*|.*[ \t])$/u,
    "contains an invisible character, such as a trailing space.",
  ],
  [/^(([*•●])\2{2,}|[<([](sensitive( value)?|redacted|masked|hidden|secret)[>)\]])$/i, MASKED],
  [/^encrypted:/, DOTENVX],
  [/^[\r\n]*(.+[\r\n]*)?(?<=\n)$/, "ends with a newline, which is kept."],
  [/^-----BEGIN [^]*-----\\n/, "has a literal \\n instead of line breaks."],
];

export function hasReference(text: string): boolean {
  const encloses = (open: string, close: string) => text.includes(open) && text.includes(close, text.indexOf(open) + 2);
  const isWhole = /^(op:\/\/|ref\+|vault:secret\/|@Microsoft\.KeyVault\()/.test(text);
  return isWhole || encloses("${", "}") || encloses("$(", ")") || encloses("{{", "}}") || encloses("<%", "%>");
}

export function refuseEncrypted(what: string, text: string): void {
  if (ENCRYPTED.test(text)) throw new Error(`${what} is encrypted by SOPS, Ansible or hiera-eyaml. Decrypt the file first.`);
}

/** Refuses a value that no program could use, and returns notes on likely mistakes. */
export function checkValue(name: string, value: Value): string[] {
  if (typeof value === "string" && /^-----BEGIN (?=.*----- )/.test(value) && !value.trimEnd().includes("\n"))
    throw new Error(`The key in ${name} has no line breaks. Write it on several lines, in quotes.`);
  const texts = typeof value === "string" ? [value] : Object.values(value).filter((field) => typeof field === "string");
  for (const text of texts) refuseEncrypted(name, text);
  return texts.flatMap((text) => NOTES.find(([pattern]) => pattern.test(text))?.[1] ?? []);
}
