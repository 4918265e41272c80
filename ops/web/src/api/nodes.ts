// Requests for a particular node. Behind a load balancer, any node receives them and forwards them.
import { call, get } from "./client";
import type { Health } from "./types";

export interface NodeHealth {
  node: number;
  /** Missing if the node did not answer. */
  health?: Health;
}

/** The health of every member. */
export async function healthOfMembers(): Promise<NodeHealth[]> {
  const { member_ids } = await get<{ member_ids: number[] }>("/seal/members");
  const ask = async (node: number) => ({
    node,
    health: await call<Health>("GET", "/cluster/health", { node }).catch(() => undefined),
  });
  return Promise.all(member_ids.map(ask));
}
