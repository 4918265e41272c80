// Loads and exports recorded access reviews.
import { api, ApiError, get } from "../../api/client";
import { listPages, type Listing } from "../../api/identity";
import { csv } from "../../lib/csv";
import { count } from "../../lib/format";
import type { Names } from "../../lib/names";
import { download } from "../../lib/values";

export interface Review {
  id: number;
  started_at: string;
  started_by: string;
  /** Absent while it is open. */
  finished_at?: string;
  finished_by: string;
  record: number;
  pending: number;
  kept: number;
  removing: number;
  removed: number;
  display_names: Names;
}

export interface Entry {
  name: string;
  kind: string;
  display_name: string;
  logins: string[];
  policies: string[];
  last_used_at?: string;
  state: string;
  note: string;
  reviewer: string;
  reviewer_display_name: string;
  invited_reviewer: boolean;
  reason: string;
  decided_at?: string;
  record: number;
}

export interface ShownReview {
  review: Review;
  entries: Listing<Entry>;
}

export const labelOf = ({ name, display_name }: Entry): string => display_name || name;

/** Without an id, the newest review is shown. The entries are loaded last, so those of a finished review are final. */
export async function loadReviews(id: string): Promise<{ reviews: Review[]; shown?: ShownReview }> {
  const { reviews } = await get<{ reviews: Review[] }>("/access-reviews");
  const review = id ? reviews.find((one) => String(one.id) === id) : reviews[0];
  if (!review && id) throw new ApiError(404, { detail: `Access review ${id} does not exist, or is no longer kept.` });
  if (!review) return { reviews };
  const entries = await listPages<Entry>(api`/access-reviews/${review.id}/entries`, "entries");
  entries.items.sort((a, b) => labelOf(a).localeCompare(labelOf(b)));
  return { reviews, shown: { review, entries } };
}

/** The columns of `holdfast policy review --out`. */
const COLUMNS: Record<string, (entry: Entry, review: Review) => string | number> = {
  review: (_, { id }) => id,
  review_finished: (_, { finished_at }) => finished_at ?? "",
  name: ({ name }) => name,
  display_name: ({ display_name }) => display_name,
  kind: ({ kind }) => kind,
  logins: ({ logins }) => logins.join(" | "),
  policies: ({ policies }) => policies.join(" | "),
  last_used: ({ last_used_at }) => last_used_at ?? "",
  state: ({ state }) => state,
  note: ({ note }) => note,
  reviewer: ({ reviewer }) => reviewer,
  reviewer_display_name: ({ reviewer_display_name }) => reviewer_display_name,
  invited_reviewer: ({ invited_reviewer }) => String(invited_reviewer),
  reason: ({ reason }) => reason,
  decided: ({ decided_at }) => decided_at ?? "",
  record: ({ record }) => record || "",
};

/** Exports all entries, whatever the page's filter shows. */
export async function exportReview({ review, entries }: ShownReview): Promise<string> {
  if (!entries.isComplete)
    throw new Error(
      `This review is too large for the browser. Use \`holdfast policy review --show ${review.id} --out review.csv\`.`,
    );
  const rows = entries.items.map((entry) => Object.values(COLUMNS).map((cell) => cell(entry, review)));
  download(`access-review-${review.id}.csv`, csv([Object.keys(COLUMNS), ...rows]));
  return `Exported ${count(rows.length, "entry", "entries")}.`;
}
