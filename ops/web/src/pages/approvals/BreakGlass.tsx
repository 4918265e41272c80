import { useEffect, useState } from "preact/hooks";
import { api, getAsSelf } from "../../api/client";
import type { BreakGlassRequest } from "../../api/types";
import { Card, Facts, Notice, Page } from "../../components/Layout";
import { nameOf, People, Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Badge, Countdown, Tags, Time } from "../../components/Text";
import { count, duration, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { AccessRules } from "../access/RuleLines";
import { BreakGlassActions } from "./BreakGlassActions";
import { BreakGlassReport } from "./BreakGlassReport";

const STEPS = ["pending", "approved", "active", "ended", "reviewed"];
/** More approvers without an answer share one row. */
const SILENT_ROWS_MAX = 4;
const POLL_MS: Record<string, number> = { pending: 2000, approved: 2000, active: 5000, ended: 15_000 };

function Progress({
  state,
  kind,
  expires_at,
  ends_at,
  review_due_at,
  review_overdue,
  closed_by,
  close_reason,
  display_names,
}: BreakGlassRequest) {
  if (!STEPS.includes(state))
    return (
      <Notice
        tone="plain"
        title={`This request was not granted: ${state}${closed_by && ` by ${nameOf(closed_by, display_names)}`}`}
      >
        <p>{close_reason}</p>
      </Notice>
    );
  return (
    <div class="card stack">
      <ol class="steps">
        {STEPS.map((step, index) => (
          <li
            key={step}
            class={index <= STEPS.indexOf(state) ? "reached" : ""}
            aria-current={step === state ? "step" : undefined}
          >
            {step}
          </li>
        ))}
      </ol>
      {state === "pending" && expires_at && (
        <p>
          It expires in <Countdown until={expires_at} /> without enough approvals.
        </p>
      )}
      {state === "approved" && expires_at && (
        <p>
          The requester must activate it within <Countdown until={expires_at} />.
        </p>
      )}
      {state === "active" && ends_at && (
        <p class="notice bad">
          <span>
            Emergency access is active for <Countdown until={ends_at} /> more.
          </span>
        </p>
      )}
      {state === "ended" && kind !== "drill" && (
        <p>
          The review is due <Time at={review_due_at} />. {review_overdue && <Badge>overdue</Badge>}
        </p>
      )}
    </div>
  );
}

function Approvers({ approvers, approvals, approvals_needed, display_names }: BreakGlassRequest) {
  const silent = approvers.filter((name) => !approvals.some(({ approver }) => approver === name));
  const folded = silent.length > SILENT_ROWS_MAX ? silent : [];
  return (
    <Card title={`${approvals.filter(({ valid }) => valid).length} of ${count(approvals_needed, "approval")}`}>
      <ul class="rows">
        {approvers
          .filter((name) => !folded.includes(name))
          .map((name) => {
            const approval = approvals.find(({ approver }) => approver === name);
            return (
              <li key={name}>
                <Badge>{!approval ? "no answer" : approval.valid ? "approved" : "invalid"}</Badge>
                <span>
                  <strong>
                    <Person principal={name} names={display_names} />
                  </strong>
                  <small class="muted">{approval?.comment}</small>
                </span>
              </li>
            );
          })}
        {folded.length > 0 && (
          <li>
            <Badge>no answer</Badge>
            <span>
              <People principals={folded} names={display_names} />
            </span>
          </li>
        )}
      </ul>
    </Card>
  );
}

function Request(request: BreakGlassRequest) {
  const extras = [
    request.allow_permission_changes && "changing permissions",
    request.allow_lasting_credentials && "credentials that outlast it",
  ].filter(Boolean);
  return (
    <Card title="Request">
      <Facts
        items={{
          Requester: <Person principal={request.requester} names={request.display_names} />,
          Profile: request.profile,
          Policies: <Tags items={request.policies} />,
          Duration: request.ttl_ms > 0 && duration(request.ttl_ms),
          "Also allows": extras.join(", "),
          Requested: <Time at={request.requested_at} />,
          Ended: request.activated_at && request.closed_at && (
            <>
              <Time at={request.closed_at} />
              <small class="muted">{request.close_reason}</small>
            </>
          ),
          [`Review by ${nameOf(request.reviewed_by, request.display_names)}`]: request.review_notes,
        }}
      />
    </Card>
  );
}

export function BreakGlass({ id }: { id: string }) {
  const [pollMs, setPollMs] = useState(2000);
  const query = useQuery<BreakGlassRequest>(api`/break-glass/requests/${id}`, getAsSelf, pollMs);
  const request = query.data;
  useEffect(() => setPollMs(query.error ? 15_000 : (POLL_MS[request?.state ?? "pending"] ?? 0)), [request?.state, query.error]);
  return (
    <Page
      title={`Break-glass ${request?.kind === "drill" ? "drill" : "request"} ${id}`}
      summary={request?.reason}
      crumbs={[
        ["Approvals", "#/approvals"],
        ["Break-glass", "#/approvals/break-glass"],
      ]}
      actions={request && <BreakGlassActions {...request} />}
      command={shell`holdfast break-glass get ${id}`}
    >
      <Loaded query={query}>
        {(data) => (
          <>
            <Progress {...data} />
            {data.rules?.[0] && (
              <Card title="What it grants">
                <AccessRules rules={data.rules} />
              </Card>
            )}
            <div class="two-columns">
              <Request {...data} />
              {data.approvers.length > 0 && <Approvers {...data} />}
            </div>
            {data.activated_at && data.kind !== "drill" && (
              <BreakGlassReport key={data.state} id={data.id} pollMs={pollMs && 15_000} />
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
