// Requests for a particular node. Behind a load balancer, any node receives them and forwards them.
import { call, get } from "./client";
import type { Health } from "./types";

/** The answer of node `node`. A node of an older release answers for itself instead of forwarding. */
export async function getFrom<T extends { node_id: number }>(node: number, path: string): Promise<T> {
  const answer = await call<T>("GET", path, { node });
  if (answer.node_id !== node) throw new Error(`Node ${answer.node_id} runs an older release, and answered instead.`);
  return answer;
}

export interface NodeHealth {
  node: number;
  /** Missing if the node did not answer. */
  health?: Health;
}

/** The health of every member. */
export async function healthOfMembers(): Promise<NodeHealth[]> {
  const { member_ids } = await get<{ member_ids: number[] }>("/seal/members");
  const ask = async (node: number) => ({ node, health: await getFrom<Health>(node, "/cluster/health").catch(() => undefined) });
  return Promise.all(member_ids.map(ask));
}
