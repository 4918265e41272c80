// JSON of other programs, whose members are not secrets. The tables are those of ops/cli/src/transfer/envelopes.rs.

const TOP_LEVEL = [
  "holdfast_export",
  "apiVersion kind",
  "request_id lease_id data",
  "ARN SecretString VersionId",
  "ARN SecretBinary VersionId",
  "SecretValues Errors",
  "Parameters InvalidParameters",
  "Parameters NextToken",
  "attributes contentType value",
  "IsEncrypted Values",
  "id vault category fields",
  "label reference value",
  "encrypted items",
  "terraform_version lineage",
  "terraform_version format_version",
  "KeyId Plaintext",
  "header kvs",
  "SecretList",
  "type project_id private_key_id private_key",
];
const WRAPPED = ["raw computed", "sensitive type value", "Name Type Value"];
const INSIDE = [
  ["payload", "data dataCrc32c"],
  ["services", "image"],
  ["services", "build"],
] as const;
const LISTED = ["name value", "key value", "Name Value", "label value"];

const has = (value: unknown, names: string) => names.split(" ").every((name) => Object.hasOwn(value ?? {}, name));
const allHave = (values: unknown[], names: string) => values.length > 0 && values.every((value) => has(value, names));
const membersOf = (value: unknown): unknown[] => (value instanceof Object && !Array.isArray(value) ? Object.values(value) : []);

export function isEnvelope(document: Record<string, unknown>): boolean {
  const values = Object.values(document);
  const list: unknown[] = values.length === 1 && Array.isArray(values[0]) ? values[0] : [];
  return (
    TOP_LEVEL.some((names) => has(document, names)) ||
    WRAPPED.some((names) => allHave(values, names)) ||
    INSIDE.some(([name, names]) => [document[name], ...membersOf(document[name])].some((value) => has(value, names))) ||
    LISTED.some((names) => allHave(list, names)) ||
    (list.length > 0 && list.every((item) => typeof item === "string" && /^[A-Za-z_]\w*=+[^=]/.test(item)))
  );
}
