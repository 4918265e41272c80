export interface Alert {
  id: number;
  kind: string;
  severity: string;
  subject: string;
  text: string;
  last_at?: string;
  count: number;
  acknowledged_by: string;
  acknowledged_by_name: string;
}
