import { ApiError, collect } from "../../api/client";
import type { AuditRecord } from "../../api/types";
import { warn } from "../../api/warnings";
import type { Coverage } from "../../components/Coverage";
import { csv } from "../../lib/csv";
import { count, number } from "../../lib/format";
import { queryString, type Parameters } from "../../lib/router";
import { download } from "../../lib/values";

const BATCH_SIZE = 1000;
/** The file is built in the browser's memory. */
const RECORDS_MAX = 100_000;
const COLUMNS = [
  "seq",
  "stamp",
  "actor",
  "source",
  "program",
  "operation",
  "environment",
  "subject",
  "version",
  "outcome",
  "reason",
  "request_id",
  "accessor",
  "detail",
] as const;

/** One page of records. That more pages follow is no gap. */
export async function searchRecords(query: string): Promise<{ records: AuditRecord[]; coverage: Coverage }> {
  const lines = await collect<{ record?: AuditRecord; coverage?: Coverage }>(`/audit/search${query}`);
  const coverage = lines.at(-1)?.coverage;
  if (!coverage) throw new Error("The node did not finish the search. Try again.");
  const unknown = coverage.gaps.find(({ kind }) => kind === "unknown-actor");
  if (unknown) throw new ApiError(404, { detail: unknown.text });
  const gaps = coverage.gaps.filter(({ kind }) => kind !== "limit");
  return { records: lines.flatMap(({ record }) => record ?? []), coverage: { ...coverage, gaps, complete: gaps.length === 0 } };
}

/** Downloads every record that matches, oldest first, and returns a confirmation. A part is never passed off as the whole. */
export async function exportRecords(filters: Parameters, format: "jsonl" | "csv"): Promise<string> {
  const records: AuditRecord[] = [];
  const gaps: string[] = [];
  // Going backwards leaves out the records of the export's own requests.
  for (let to_seq = 0; ;) {
    const { records: batch, coverage } = await searchRecords(queryString({ ...filters, to_seq, limit: BATCH_SIZE }));
    gaps.push(...coverage.gaps.map(({ text }) => `The export is incomplete: ${text}`));
    records.push(...batch);
    if (records.length > RECORDS_MAX)
      throw new Error(
        `More than ${number(RECORDS_MAX)} records match. Choose a shorter period, or use holdfast audit query --format ${format}.`,
      );
    to_seq = (batch[BATCH_SIZE - 1]?.seq ?? 1) - 1;
    if (to_seq === 0) break;
  }
  records.reverse();
  warn("export", gaps);
  download(
    `audit-records.${format}`,
    format === "csv"
      ? csv([[...COLUMNS], ...records.map((record) => COLUMNS.map((column) => record[column] ?? ""))])
      : records.map((record) => `${JSON.stringify(record)}\n`).join(""),
  );
  return `Exported ${count(records.length, "record")}.`;
}
