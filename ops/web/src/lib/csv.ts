const isFormula = (text: string): boolean => /^[\t\r]|^[\s"]*[=+\-@]/.test(text);

/**
 * Quotes a cell. A spreadsheet would run text that starts like a formula, so that gets an apostrophe. Where the list separator
 * is a semicolon, a spreadsheet begins a new cell after each one, also inside the quotes.
 */
function cell(value: string | number): string {
  if (typeof value === "number") return String(value);
  const parts = value.split(";").map((part) => (isFormula(part) ? `'${part}` : part));
  return `"${parts.join(";").replaceAll('"', '""')}"`;
}

/** CSV as in RFC 4180. The byte order mark makes Excel read it as UTF-8. */
export const csv = (rows: (string | number)[][]): string =>
  `\uFEFF${rows.map((row) => `${row.map(cell).join(",")}\r\n`).join("")}`;
