export type Bytes = Uint8Array<ArrayBuffer>;

export const utf8 = (text: string): Bytes => new TextEncoder().encode(text);
export const hex = (bytes: Bytes): string => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");

/** Reads canonical base64 only, so that a proof has one spelling. `what` names the data in errors. */
export function fromBase64(text: string, what: string, length?: number): Bytes {
  const isWellFormed = text.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text);
  const binary = isWellFormed ? atob(text) : "";
  if (btoa(binary) !== text || binary.length !== (length ?? binary.length)) throw new Error(`${what} is malformed.`);
  return Uint8Array.from(binary, (character) => character.charCodeAt(0));
}

export async function sha256(...parts: (Bytes | number[])[]): Promise<Bytes> {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", Uint8Array.from(parts.flatMap((part) => [...part]))));
}

/** Reads big-endian fields in order. */
export function reader(bytes: Bytes, what: string) {
  let offset = 0;
  function take(length: number): Bytes {
    if (length > bytes.length - offset) throw new Error(`${what} ends early.`);
    return bytes.slice(offset, (offset += length));
  }
  const integer = (length: number) => take(length).reduce((sum, byte) => sum * 256 + byte, 0);
  const text = (length = integer(4)) => new TextDecoder("utf-8", { ignoreBOM: true }).decode(take(length));
  return { take, integer, text, rest: () => take(bytes.length - offset) };
}
