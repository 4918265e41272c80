import { useEffect, useRef, useState } from "preact/hooks";
import { getAsSelf, grant, heldGrant, refresh } from "../api/client";
import { restoreGrant, setGrantInUse } from "../api/grant";
import { loginEndsAt } from "../api/renewal";
import { reloadViewer } from "../api/session";
import { nodeStatus, type NodeStatus } from "../api/status";
import type { Health } from "../api/types";
import { useNow, useQuery } from "../lib/hooks";
import { href } from "../lib/router";
import { Countdown } from "./Text";

export const NODE_PROBLEMS: Record<Exclude<NodeStatus, "ready">, [title: string, advice: string, command: string]> = {
  offline: [
    "This node does not answer",
    "Check your network, or open the address of another node. This page keeps trying.",
    "holdfast cluster status",
  ],
  "not-ready": [
    "This node is not ready",
    "It is starting, is drained, or cannot reach a quorum. This page keeps trying.",
    "holdfast cluster health",
  ],
  sealed: [
    "This node is sealed",
    "Its keys are not in memory, so it can serve nothing until an operator unseals it.",
    "holdfast operator unseal",
  ],
  uninitialized: [
    "This node is not initialized",
    "It has no keys yet. An operator must create a cluster or add the node to one.",
    "holdfast operator init",
  ],
};

const LOGIN_WARNING_MS = 5 * 60_000;

function GrantBanner() {
  const [held, granted] = [heldGrant.use(), grant.use()];
  const idBefore = useRef(granted?.id);
  useEffect(() => {
    if (granted?.id !== idBefore.current) reloadViewer().then(refresh, refresh);
    idBefore.current = granted?.id;
  }, [granted]);
  useEffect(() => {
    if (!held) return;
    // Log time can be months ahead after a clock jump, and a timer that overflows fires at once.
    const timer = setTimeout(() => restoreGrant(null), Math.min(held.ends_at_ms - Date.now(), 2 ** 31 - 1));
    return () => clearTimeout(timer);
  }, [held]);
  if (!held) return null;
  return (
    <p class={granted ? "banner bad" : "banner warn"}>
      <a href={href(`approvals/break-glass/${held.id}`)}>Break-glass access</a>
      <span>
        is {granted ? "in use in this tab" : "available"} for <Countdown until={new Date(held.ends_at_ms).toISOString()} /> more.
        {granted && " Everything you do will be reviewed."}
      </span>
      <button type="button" onClick={() => setGrantInUse(!granted)}>
        {granted ? "Back to my own access" : "Use it in this tab"}
      </button>
    </p>
  );
}

function LoginBanner({ endsAt }: { endsAt: string }) {
  if (Date.parse(endsAt) - useNow() > LOGIN_WARNING_MS) return null;
  return (
    <p class="banner warn">
      <span>
        Your login ends in <Countdown until={endsAt} />. Unsaved work is kept while you log in again.
      </span>
    </p>
  );
}

function TestCopyBanner() {
  const [loading] = useState(() => getAsSelf<Health>("/cluster/health"));
  const indicators = useQuery("health", () => loading).data?.indicators;
  if (!indicators?.some(({ name, status }) => name === "timeline" && status === "warn")) return null;
  return (
    <p class="banner warn">
      <strong>Test copy.</strong> This cluster changes nothing in databases, stores, streams, alerts or backups.
    </p>
  );
}

export function Banners() {
  const [status, endsAt] = [nodeStatus.use(), loginEndsAt.use()];
  const problem = status && status !== "ready" && NODE_PROBLEMS[status];
  return (
    <>
      {problem && (
        <p class="banner warn" role="alert">
          <strong>{problem[0]}.</strong> {problem[1]}
        </p>
      )}
      <TestCopyBanner />
      {endsAt && <LoginBanner endsAt={endsAt} />}
      <GrantBanner />
    </>
  );
}
