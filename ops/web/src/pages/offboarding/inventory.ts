// What a person holds and has set up.
import { api, call, get, ignoreStatus, refresh } from "../../api/client";
import { warn } from "../../api/warnings";
import { asError } from "../../lib/hooks";

export interface HeldItem {
  id: string;
  kind: string;
  active: boolean;
  detail: string;
  actions: string[];
}

export interface Verdict {
  complete: boolean;
  open: { id: string; remedy: string; expires_at?: string }[];
  gaps: string[];
}

export interface Inventory {
  name: string;
  display_name: string;
  principals: string[];
  items: HeldItem[];
  omitted: number;
  unknown_owner: string[];
  remaining: string;
  /** Only if it was requested. */
  verdict?: Verdict | null;
}

/** Revoking one of these removes other items. */
const CASCADING = ["user", "entity", "tokens"];
/** Through these, a person could learn a new value. */
const GIVES_ACCESS = [
  "user",
  "login",
  "tokens",
  "orphan-token",
  "secret-id",
  "machine",
  "pipeline",
  "route",
  "proxy",
  "store",
  "connection",
];

export const inventoryPath = (name: string): string => api`/offboarding/${name}`;

export const hasAccessLeft = ({ items, omitted }: Inventory): boolean =>
  omitted > 0 || items.some(({ kind, active }) => active && GIVES_ACCESS.includes(kind));

/** One failure must not leave the other credentials valid, so failures are reported at the end. */
export async function revokeAll(inventory: Inventory): Promise<void> {
  const [path, failures] = [inventoryPath(inventory.name), [] as string[]];
  // Nothing is left of a name that only unused tokens had.
  const reload = async () => (await get<Inventory>(path).catch(ignoreStatus(404))) ?? { items: [], remaining: "", omitted: 0 };
  let current = inventory.items;
  try {
    for (const { id, kind } of inventory.items) {
      if (!current.some((item) => item.id === id && item.actions.includes("revoke"))) continue;
      await call("POST", path, { body: { item: id, action: "revoke" } }).catch((error: unknown) =>
        failures.push(`${id}: ${asError(error).message}`),
      );
      if (CASCADING.includes(kind)) current = (await reload()).items;
    }
    const { remaining, omitted } = await reload();
    warn(path, [remaining, omitted > 0 ? "Items that you may not manage were not revoked." : ""].filter(Boolean));
  } finally {
    refresh();
  }
  if (failures.length > 0) throw new Error(`Not everything was revoked. ${failures.join("; ")}`);
}
