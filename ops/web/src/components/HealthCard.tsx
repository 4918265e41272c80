import { get } from "../api/client";
import { healthOfMembers, type NodeHealth } from "../api/nodes";
import type { Health } from "../api/types";
import { count } from "../lib/format";
import { useQuery } from "../lib/hooks";
import { Card } from "./Layout";
import { Loaded } from "./Problem";
import { Badge, Message } from "./Text";

const ORDER = ["fail", "warn", "unknown", "pass"];
const SHOWN_AT_LEAST = 5;

function Indicators({ indicators }: Pick<Health, "indicators">) {
  return (
    <ul class="rows">
      {indicators.map(({ name, status, says }) => (
        <li key={name}>
          <Badge>{status}</Badge>
          <span>
            <strong>{name}</strong>
            <small class="muted">
              <Message text={says} />
            </small>
          </span>
        </li>
      ))}
    </ul>
  );
}

/** One line for another member that refuses requests or fails a check. */
function problems({ node, health }: NodeHealth): Health["indicators"] {
  if (health?.ready && health.status !== "fail") return [];
  const causes = health?.indicators.filter(({ status }) => status !== "pass").map(({ says }) => says);
  return [{ name: `node ${node}`, status: "fail", says: causes?.join("; ") ?? "is sealed or cannot be reached" }];
}

export function HealthCard() {
  const health = useQuery<Health>("/cluster/health", get, 15_000);
  const members = useQuery("health of members", healthOfMembers, 15_000);
  const others = members.data?.filter(({ node }) => node !== health.data?.node_id).flatMap(problems) ?? [];
  const all = [...others, ...(health.data?.indicators ?? [])];
  const indicators = all.toSorted((a, b) => ORDER.indexOf(a.status) - ORDER.indexOf(b.status));
  const shown = Math.max(SHOWN_AT_LEAST, indicators.filter(({ status }) => status !== "pass").length);
  return (
    <Card
      title="Health"
      actions={
        health.data && (
          <span class="muted">
            node {health.data.node_id}, {health.data.role}
          </span>
        )
      }
    >
      <Loaded query={health}>
        {() => (
          <>
            <Indicators indicators={indicators.slice(0, shown)} />
            {indicators.length > shown && (
              <details>
                <summary>{count(indicators.length - shown, "more check passes", "more checks pass")}</summary>
                <Indicators indicators={indicators.slice(shown)} />
              </details>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
