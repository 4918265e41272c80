import type { ChangeItem, ChangeRequest, ChangeRule } from "../../api/change-requests";
import { api } from "../../api/client";
import { useViewer } from "../../api/session";
import { Card, Empty, Facts, Notice, Page } from "../../components/Layout";
import { People, Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Message, Time } from "../../components/Text";
import { bytes, count, shell } from "../../lib/format";
import { usePolled, useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { GrantList } from "../access/Grants";
import { AdminRequestButtons } from "./AdminRequests";
import { ChangedFields, Progress, RequestActions } from "./RequestParts";

export function ChangeRequests() {
  const query = useQuery<{ requests: ChangeRequest[] }>("/changes");
  return (
    <Card title="Change requests" actions={<AdminRequestButtons />}>
      <Loaded query={query}>
        {({ requests }) => (
          <Table
            label="List of change requests"
            rows={requests.toReversed()}
            empty={
              <Empty icon="approvals" title="No change requests">
                Editing a secret in a protected folder creates one.
              </Empty>
            }
            columns={{
              Request: ({ id, summary, reason }) => (
                <>
                  <a href={href(`approvals/changes/${id}`)}>
                    #{id}, {summary}
                  </a>
                  <small class="muted">{reason}</small>
                </>
              ),
              State: ({ state }) => <Badge>{state}</Badge>,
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
        <p>{allowed.includes("apply") ? "Choose Apply to make the change." : "Its requester can apply it now."}</p>
      </Notice>
    );
  if (state !== "open" || allowed.includes("approve")) return null;
  const whyNot = actions.find(({ action }) => action === "approve")?.why_not ?? "";
  return (
    <Notice tone="info" title="Waiting for another person's approval">
      <p>{allowed.includes("cancel") ? "Once it is approved, you can apply it here." : <Message text={whyNot} />}</p>
    </Notice>
  );
}

const ruleText = ({ approvals, exceptions }: ChangeRule) =>
  count(approvals, "approval") + (exceptions.length > 0 ? `, except for ${exceptions.join(", ")}` : "");

function Summary(request: ChangeRequest) {
  const { display_names: names, rule_before, rule_after, lapsed_approvals, closed_by } = request;
  const { may } = useViewer();
  const policies = (request.admin?.grant ?? request.admin?.delegate)?.policies;
  return (
    <Card title="Request" actions={<Badge>{request.state}</Badge>}>
      <p class="sentence">{request.summary}</p>
      <Facts
        items={{
          "Rule before": rule_before && ruleText(rule_before),
          "Rule after": rule_after ? ruleText(rule_after) : rule_before && "no protection",
          "Policies to review": policies && may("policies") && <GrantList policies={policies} />,
          Reason: request.reason,
          "Requested by": <Person principal={request.requested_by} names={names} />,
          Approvals: <Progress {...request} />,
          "No longer valid": lapsed_approvals.length > 0 && <People principals={lapsed_approvals} names={names} />,
          Expires: request.actions.length > 0 && <Time at={request.expires_at} />,
          "Closed by": closed_by && <Person principal={closed_by} names={names} />,
          "Rejected because": request.rejection_reason,
        }}
      />
    </Card>
  );
}

function Differences({ items }: { items: ChangeItem[] }) {
  return (
    <Card title="What changes" actions={<span class="muted">Values are never shown</span>}>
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
    </Card>
  );
}

export function ChangeRequestPage({ id }: { id: string }) {
  const url = api`/changes/${id}`;
  const query = usePolled<ChangeRequest>(url, ({ actions }) => (actions.length > 0 ? 10_000 : 0));
  const { data } = query;
  return (
    <Page
      title={`Change request ${id}`}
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
            effect={data.summary}
          />
        )
      }
      command={shell`holdfast change get ${id}`}
    >
      <Loaded query={query}>
        {(request) => (
          <>
            <NextStep {...request} />
            <Summary {...request} />
            {request.items.length > 0 && <Differences items={request.items} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
