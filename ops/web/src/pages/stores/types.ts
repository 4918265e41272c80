// The fields of stores, routes and copies that the pages use.

export interface Store {
  name: string;
  kind: string;
  endpoint: string;
  credential: string;
  node_identity: boolean;
  options: Record<string, string>;
  address: string;
  breaker: string;
  opened_at?: string;
  last_error: string;
  paused: boolean;
  routes: string[];
  updated_at?: string;
}
export interface StoreRoute {
  environment: string;
  name: string;
  direction: "push" | "pull";
  store: string;
  backup: string;
  prefix: string;
  type: string;
  tags: string[];
  remote_prefix: string;
  field: string;
  every_ms: number;
  stale_max_ms: number;
  on_drift: string;
  on_delete: string;
  state: string;
  updated_at?: string;
}
export interface StoreProgress {
  store: string;
  breaker: string;
  last_error: string;
  synced: number;
  pending: number;
  drifted: number;
  failed: number;
  kept: number;
  lag_ms: number;
  scanned_at?: string;
}
export interface RouteStatus {
  route: StoreRoute;
  state: string;
  active_store: string;
  stores: StoreProgress[];
  problems: StoreCopy[];
  warnings: string[];
}
export interface StoreCopy {
  path: string;
  store: string;
  route: string;
  direction: "push" | "pull";
  remote_name: string;
  state: string;
  version: number;
  synced_at?: string;
  confirmed_at?: string;
  stale: boolean;
  drift: string;
  detail: string;
  resolving: string;
  error: string;
  rotating: boolean;
  rotation_error: string;
}
export interface CopyPage {
  copies: StoreCopy[];
  next_cursor: string;
}
