import { isObject } from "./json";

/** Text, an object of fields, or `{"$base64": …}` for binary data. */
export type Value = string | Record<string, unknown>;

export const VALUE_BYTES_MAX = 1 << 20;

export const isBinary = (value: Value): boolean => isObject(value) && Object.keys(value).join() === "$base64";
export const asText = (value: unknown): string => (typeof value === "string" ? value : JSON.stringify(value, null, 2));

/** The fields of a value as text. A value without fields has one, with an empty name. */
export function fieldsOf(value: Value): Map<string, string> {
  return new Map(typeof value === "string" ? [["", value]] : Object.entries(value).map(([name, field]) => [name, asText(field)]));
}

const isEmptyText = (value: unknown): boolean => typeof value === "string" && /^[\r\n]*$/.test(value);
const isEmpty = (value: Value): boolean => isEmptyText(value) || (isObject(value) && Object.keys(value).length === 0);

/** Whether the value or one of its fields is empty, and was not so `before`. The cluster accepts that only with `allow_empty`. */
export function isEmptied(value: Value, before?: Value): boolean {
  if (isEmpty(value)) return before === undefined || !isEmpty(before);
  const hadValue = (name: string) => !isObject(before) || (name in before && !isEmptyText(before[name]));
  return isObject(value) && Object.entries(value).some(([name, field]) => isEmptyText(field) && hadValue(name));
}

/** The part of a request that writes a value. The user must have accepted what `isEmptied`. */
export const putOf = (value: Value) => ({ value, allow_empty: isEmptied(value) || undefined });

/** 32 letters and digits: 190 bits. */
export function generate(): string {
  const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
  let text = "";
  while (text.length < 32) text += alphabet[(crypto.getRandomValues(new Uint8Array(1))[0] ?? 0) % 64] ?? "";
  return text;
}

/** The exact bytes of a file. */
export async function fileValue(file: File): Promise<Value> {
  if (file.size > VALUE_BYTES_MAX) throw new Error(`${file.name} is larger than 1 MiB, the limit for a value.`);
  return { $base64: btoa(Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte)).join("")) };
}

export function download(name: string, contents: BlobPart): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([contents], { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 1000);
}
