/** Quotes a cell. A spreadsheet would run text that starts like a formula, so that gets an apostrophe. */
function cell(value: string | number): string {
  if (typeof value === "number") return String(value);
  return `"${(/^[\t\r]|^\s*[=+\-@]/.test(value) ? `'${value}` : value).replaceAll('"', '""')}"`;
}

/** CSV as in RFC 4180. The byte order mark makes Excel read it as UTF-8. */
export const csv = (rows: (string | number)[][]): string =>
  `\uFEFF${rows.map((row) => `${row.map(cell).join(",")}\r\n`).join("")}`;
