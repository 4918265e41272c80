// The two sides of the inbox: what waits for the user, and what the user waits for.
import type { Inbox } from "../../api/approvals";
import { summaryOf, type ChangeRequest } from "../../api/change-requests";
import { api, getAsSelf } from "../../api/client";
import { useViewer } from "../../api/session";
import { Card } from "../../components/Layout";
import { Person, WithNames } from "../../components/Person";
import { Badge, Time } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { approvalHref } from "../approvals/Inbox";

const REQUESTS_SHOWN = 5;

export function WaitingForYou({ items, display_names }: Inbox) {
  const waiting = items.filter(({ actionable }) => actionable);
  const more = waiting.length - REQUESTS_SHOWN;
  return (
    <Card title="Waiting for you" actions={<a href="#/approvals">{more > 0 ? `${more} more in the inbox` : "Open the inbox"}</a>}>
      {waiting.length === 0 && <p class="muted">No request needs your approval.</p>}
      <ul class="rows">
        {waiting.slice(0, REQUESTS_SHOWN).map((item) => (
          <li key={item.kind + item.id} class="request">
            <span>
              <span class="sentence">
                <WithNames text={item.summary} />
              </span>
              <small class="muted">
                <Person principal={item.requester} names={display_names} />, <Time at={item.requested_at} />
                {item.reason && `: ${item.reason}`}
              </small>
            </span>
            <a class="button primary" href={approvalHref(item)} aria-label={`Review ${item.kind} ${item.id}`}>
              Review
            </a>
          </li>
        ))}
      </ul>
    </Card>
  );
}

/** The inbox names the receiver of a grant by their entity, which means nothing to a developer. The request says who it is. */
function OwnSummary({ kind, id, summary }: { kind: string; id: number | string; summary: string }) {
  const isOpaque = kind === "change" && /\bentity(_[0-9a-f]+| of)\b/.test(summary);
  const { data } = useQuery<ChangeRequest>(isOpaque ? api`/changes/${id}` : null, getAsSelf);
  return <WithNames text={data ? summaryOf(data) : summary} />;
}

export function YourRequests({ items, outcomes }: Inbox) {
  const { principal } = useViewer().token;
  const open = items
    .filter((item) => item.requester === principal && !outcomes.some(({ kind, id }) => kind === item.kind && id === item.id))
    .map((item) => ({ ...item, state: "open", rejection_reason: "" }));
  const requests = [...open.toReversed(), ...outcomes].slice(0, REQUESTS_SHOWN);
  return (
    <Card title="Your requests">
      {requests.length === 0 && <p class="muted">The changes, promotions and access that you request appear here.</p>}
      <ul class="rows">
        {requests.map((request) => (
          <li key={request.kind + request.id}>
            <Badge>{request.state}</Badge>
            <a href={approvalHref(request)}>
              <OwnSummary kind={request.kind} id={request.id} summary={request.summary} />
              <small class="muted">{request.rejection_reason}</small>
            </a>
          </li>
        ))}
      </ul>
    </Card>
  );
}
