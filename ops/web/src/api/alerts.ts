import type { Names } from "../lib/names";

export interface Alert {
  id: number;
  kind: string;
  severity: string;
  subject: string;
  text: string;
  last_at?: string;
  count: number;
  acknowledged_by: string;
  /** Earlier releases omit it. */
  display_names?: Names;
}
