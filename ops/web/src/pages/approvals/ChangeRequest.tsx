import { summaryOf, type ChangeItem, type ChangeRequest, type ChangeRule } from "../../api/change-requests";
import { api, request as send } from "../../api/client";
import type { Viewer } from "../../api/permissions";
import { useViewer } from "../../api/session";
import { Card, Empty, Facts, Notice, Page } from "../../components/Layout";
import { People, Person, WithNames } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Message, Time } from "../../components/Text";
import { bytes, count, duration, shell } from "../../lib/format";
import { usePolled, useQuery } from "../../lib/hooks";
import { parseExact } from "../../lib/json";
import { href } from "../../lib/router";
import { GrantList } from "../access/Grants";
import { RuleLines } from "../access/RuleLines";
import { AdminRequestButtons, EndGrantButton } from "./AdminRequests";
import { ChangedFields, Progress, Requester, RequestActions } from "./RequestParts";
import { WhatChanges, type ChangedValue } from "./WhatChanges";

const OWN_SHOWN = 5;

/** With `by`, only the latest requests of that principal, if there are any. */
export function ChangeRequests({ by }: { by?: string }) {
  const query = useQuery<{ requests: ChangeRequest[] }>("/changes");
  const own = query.data?.requests.filter(({ requested_by }) => requested_by === by).slice(-OWN_SHOWN) ?? [];
  if (by && own.length === 0) return null;
  return (
    <Card title={by ? "Your latest requests" : "Change requests"} actions={!by && <AdminRequestButtons />}>
      <Loaded query={query}>
        {({ requests }) => (
          <Table
            label="List of change requests"
            rows={(by ? own : requests).toReversed().map((request) => ({ ...request, summary: summaryOf(request) }))}
            empty={
              <Empty icon="approvals" title="No change requests">
                Editing a secret in a protected folder creates one.
              </Empty>
            }
            columns={{
              Request: ({ id, summary, reason }) => (
                <>
                  <a href={href(`approvals/changes/${id}`)}>
                    #{id}, <WithNames text={summary} />
                  </a>
                  <small class="muted">{reason}</small>
                </>
              ),
              State: ({ state, rejection_reason }) => (
                <>
                  <Badge>{state}</Badge>
                  <small class="muted">{rejection_reason}</small>
                </>
              ),
              By: ({ requested_by, display_names }) => <Person principal={requested_by} names={display_names} />,
              Requested: ({ created_at }) => <Time at={created_at} />,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}

const allowedOf = ({ actions }: ChangeRequest) => actions.filter(({ allowed }) => allowed).map(({ action }) => action);

function NextStep(request: ChangeRequest) {
  const [{ state, actions }, allowed] = [request, allowedOf(request)];
  if (state === "stale")
    return (
      <Notice tone="warn" title="This request can no longer be applied">
        <p>What it is based on has changed. Its requester must cancel it, and propose the change again.</p>
      </Notice>
    );
  if (state === "approved")
    return (
      <Notice tone="info" title="Approved, but not applied yet">
        <p>
          {allowed.includes("apply")
            ? "Choose Apply to make the change."
            : "Someone with permission to make the change can apply it now."}
        </p>
      </Notice>
    );
  if (actions.length === 0)
    return (
      <Notice tone={state === "applied" ? "good" : "warn"} title={`This request is ${state}`}>
        {state === "applied" ? <EndGrantButton {...request} /> : <p>Nothing was changed.</p>}
      </Notice>
    );
  if (state !== "open" || allowed.includes("approve")) return null;
  const afterApproval = request.auto_apply ? "The last approval applies it." : "Once it is approved, it can be applied here.";
  const whyNot = actions.find(({ action }) => action === "approve")?.why_not ?? "";
  return (
    <Notice tone="info" title="Waiting for another person's approval">
      <p>{allowed.includes("cancel") ? afterApproval : <Message text={whyNot} />}</p>
    </Notice>
  );
}

const ruleText = ({ approvals, exceptions, auto_apply }: ChangeRule) =>
  count(approvals, "approval") +
  (auto_apply ? ", applied automatically" : "") +
  (exceptions.length > 0 ? `, except for ${exceptions.join(", ")}` : "");

function Summary(request: ChangeRequest) {
  const { display_names: names, rule_before, rule_after, lapsed_approvals, closed_by, approvers, admin } = request;
  const { may } = useViewer();
  const policies = (admin?.grant ?? admin?.delegate)?.policies;
  return (
    <Card title="Request" actions={<Badge>{request.state}</Badge>}>
      <p class="sentence">
        <WithNames text={summaryOf(request)} />
      </p>
      <Facts
        items={{
          "Rule before": rule_before && ruleText(rule_before),
          "Rule after": rule_after ? ruleText(rule_after) : rule_before && "no protection",
          "Policies to review": policies && may("policies") && <GrantList policies={policies} />,
          "Proposed rules": admin?.put_policy && <RuleLines rules={admin.put_policy.rules} />,
          "Access lasts":
            admin?.grant && (admin.grant.ttl_ms ? duration(admin.grant.ttl_ms) : <Badge tone="warn">permanently</Badge>),
          Approvals: <Progress {...request} />,
          "No longer valid": lapsed_approvals.length > 0 && <People principals={lapsed_approvals} names={names} />,
          "Can approve":
            request.state === "open" &&
            (approvers.length > 0 ? <People principals={approvers} names={names} /> : "nobody who has logged in"),
          "Request expires": request.actions.length > 0 && <Time at={request.expires_at} />,
          "Closed by": closed_by && <Person principal={closed_by} names={names} />,
          "Rejected because": request.rejection_reason,
        }}
      />
    </Card>
  );
}

async function readValues(id: number): Promise<ChangedValue[]> {
  const response = await send("POST", api`/api/v1/changes/${id}/reveal`, { body: {} });
  return (parseExact(await response.text()) as { items: ChangedValue[] }).items;
}

/** The cluster says who may apply a request only once it is approved. This foresees it for new values and for grants. */
function couldApply({ may }: Viewer, { environment, items, admin }: ChangeRequest): boolean {
  if (admin?.grant) return may("identities");
  const mayWrite = ({ action, kind, path }: ChangeItem) =>
    ["put", "patch"].includes(action) && may(kind === "new" ? "create" : "update", environment, path);
  return items.length > 0 && items.every(mayWrite);
}

function Differences({ id, items, can_reveal }: ChangeRequest) {
  return (
    <WhatChanges read={can_reveal ? () => readValues(id) : undefined}>
      <Table
        label="Differences"
        rows={items}
        empty={null}
        columns={{
          Secret: ({ path }) => <span class="path">{path}</span>,
          Change: ({ action, kind, detail }) => (
            <>
              <Badge tone={["delete", "destroy"].includes(action) ? "bad" : undefined}>
                {(action === "put" && kind) || action}
              </Badge>
              <small>{detail}</small>
            </>
          ),
          Version: ({ reviewed_version, new_version }) =>
            [reviewed_version, new_version]
              .filter(Boolean)
              .map((version) => `v${version}`)
              .join(" to "),
          Size: ({ old_bytes, new_bytes }) =>
            old_bytes + new_bytes > 0 && `${old_bytes > 0 ? `${bytes(old_bytes)} to ` : ""}${bytes(new_bytes)}`,
          Fields: (item) => (
            <ChangedFields item={item} otherwise={item.kind === "same" ? "none" : item.new_bytes > 0 && "the whole value"} />
          ),
        }}
      />
    </WhatChanges>
  );
}

export function ChangeRequestPage({ id }: { id: string }) {
  const url = api`/changes/${id}`;
  const query = usePolled<ChangeRequest>(url, ({ actions }) => (actions.length > 0 ? 10_000 : 0));
  const { data } = query;
  const viewer = useViewer();
  const isLastApproval = data !== undefined && data.approved_by.length + 1 >= data.approvals_needed;
  return (
    <Page
      title={`Change request ${id}`}
      summary={data && <Requester {...data} />}
      environment={data?.environment}
      crumbs={[
        ["Approvals", "#/approvals"],
        ["Changes", "#/approvals/changes"],
      ]}
      actions={
        data && (
          <RequestActions
            noun="change"
            url={url}
            environment={data.environment}
            allowed={allowedOf(data)}
            canFinish={isLastApproval && couldApply(viewer, data)}
            approvalApplies={isLastApproval && data.auto_apply}
            effect={summaryOf(data)}
          />
        )
      }
      command={shell`holdfast change get ${id}`}
    >
      <Loaded query={query}>
        {(request) => (
          <>
            <NextStep {...request} />
            {request.items.length > 0 && <Differences {...request} />}
            {request.consequences[0] && (
              <Notice tone="warn" title="If it is applied">
                {request.consequences.map((text) => (
                  <p key={text}>
                    <Message text={text} />
                  </p>
                ))}
              </Notice>
            )}
            <Summary {...request} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
