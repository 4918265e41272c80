const UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["m", 60_000],
  ["s", 1000],
] as const;

/** The two largest units: `1h 30m`. */
export function duration(ms: number): string {
  const parts = UNITS.map(([unit, size], index) => {
    const amount = Math.floor((ms % (UNITS[index - 1]?.[1] ?? Infinity)) / size);
    return amount > 0 ? `${amount}${unit}` : "";
  });
  const first = parts.findIndex(Boolean);
  return first < 0
    ? "0s"
    : parts
        .slice(first, first + 2)
        .join(" ")
        .trim();
}

/** Reads `90s`, `8h` or `1h 30m` as milliseconds. Empty text is 0, which the API takes as its default. */
export function parseDuration(text: string): number {
  const compact = text.replaceAll(/\s/g, "").toLowerCase();
  if (!/^(\d{1,6}[dhms])*$/.test(compact)) throw new Error(`"${text}" is not a duration. Write it like 30m, 8h or 7d.`);
  const amounts = UNITS.flatMap(([unit, size]) =>
    (compact.match(new RegExp(`\\d+${unit}`, "g")) ?? []).map((part) => parseInt(part) * size),
  );
  return amounts.reduce((sum, amount) => sum + amount, 0);
}

export function relative(time: string): string {
  const ms = Date.parse(time) - Date.now();
  if (Math.abs(ms) < 60_000) return ms > 5000 ? "in under a minute" : "just now";
  // An amount that rounds up to the next unit takes that unit: 1h, not 60m.
  const [unit, size] = UNITS.find(([, size], index) => Math.abs(ms) >= size - (UNITS[index + 1]?.[1] ?? 0) / 2) ?? UNITS[3];
  const amount = `${Math.round(Math.abs(ms) / size)}${unit}`;
  return ms > 0 ? `in ${amount}` : `${amount} ago`;
}

const DATE_TIME = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });
export const dateTime = (time: string | number): string => DATE_TIME.format(new Date(time));

const NUMBER = new Intl.NumberFormat("en");
export const number = (value: number): string => NUMBER.format(value);
export const count = (value: number, noun: string, plural = `${noun}s`): string =>
  `${number(value)} ${value === 1 ? noun : plural}`;

export function bytes(size: number): string {
  if (size < 1024) return `${size} B`;
  return size < 1 << 20 ? `${(size / 1024).toFixed(1)} KiB` : `${(size / (1 << 20)).toFixed(1)} MiB`;
}

/** Quotes each interpolated value for a POSIX shell, so that a copied command treats a name as text. */
export function shell(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  const quote = (text: string) => (/^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`);
  return String.raw({ raw: parts }, ...values.map((value) => quote(String(value))));
}

/** The API's messages are clauses. Only a first word that is no name gets a capital. */
export const sentence = (text: string): string =>
  text.replace(/^(it|this|there|the|a|an|no) /, (word) => word.charAt(0).toUpperCase() + word.slice(1)).replace(/[^.?!]$/, "$&.");

export const splitList = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);
export const splitLines = (text: string): string[] =>
  text
    .split("\n")
    .map((line) => line.trim())
    .filter(Boolean);
export const isProduction = (environment: string): boolean => /(^|[-_.])prod(uction)?($|[-_.\d])/i.test(environment);

/** What revoking a token means for its leases; empty if it had none. */
export function endedLeases(leases: number): string {
  return leases ? `This also revokes ${count(leases, "lease and its database user", "leases and their database users")}.` : "";
}

export const localTime = (time: string) =>
  Date.parse(time) ? new Date(Date.parse(time) - new Date(time).getTimezoneOffset() * 60_000).toISOString().slice(0, 19) : "";
