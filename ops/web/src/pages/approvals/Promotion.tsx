import { api, change } from "../../api/client";
import { VAULT_ENVIRONMENT } from "../../api/permissions";
import { useViewer } from "../../api/session";
import type { Promotion, PromotionItem } from "../../api/types";
import { ActionButton, DialogButton, FormDialog } from "../../components/Dialog";
import { Field, type FormValues } from "../../components/Form";
import { Card, Empty, Facts, Page } from "../../components/Layout";
import { People, Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, EnvironmentBadge, Tags, Time } from "../../components/Text";
import { count, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, navigate } from "../../lib/router";

export function PlanDialog() {
  const names = useViewer()
    .environments.map(({ name }) => name)
    .filter((name) => name !== VAULT_ENVIRONMENT);
  async function submit(form: FormValues) {
    const paths = form
      .raw("paths")
      .split("\n")
      .map((line) => line.trim())
      .filter(Boolean);
    const items = paths.filter((path) => !path.endsWith("/")).map((path) => ({ from: path, to: path }));
    const body = { from: form.text("from"), to: form.text("to"), items, prefixes: paths.filter((path) => path.endsWith("/")) };
    navigate(href(`approvals/promotions/${(await change<Promotion>("POST", "/promotions", body)).id}`));
    return "Requested the promotion.";
  }
  return (
    <FormDialog title="Request a promotion" submit="Request" onSubmit={submit}>
      <p>
        A promotion copies values to another environment without showing them. Nothing changes until it is approved and applied.
      </p>
      <div class="fields">
        <Field label="From" name="from" options={names} />
        <Field label="To" name="to" options={names} initial={names[1]} />
      </div>
      <Field label="Secrets" name="paths" rows={3} required hint="One path on each line. End a folder with a slash." />
    </FormDialog>
  );
}

const Route = ({ from, to }: Promotion) => (
  <>
    <EnvironmentBadge name={from} /> to <EnvironmentBadge name={to} />
  </>
);

export function Promotions() {
  const query = useQuery<{ promotions: Promotion[] }>("/promotions");
  return (
    <Card title="Promotions">
      <Loaded query={query}>
        {({ promotions }) => (
          <Table
            label="List of promotions"
            rows={promotions.toSorted((a, b) => b.id - a.id)}
            empty={
              <Empty icon="columns" title="No promotions">
                A promotion copies values to another environment after others approve it.
              </Empty>
            }
            columns={{
              Promotion: ({ id, items }) => (
                <a href={href(`approvals/promotions/${id}`)}>
                  #{id}, {count(items.length, "secret")}
                </a>
              ),
              Route: (promotion) => <Route {...promotion} />,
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

function Actions({ id, to, state, requested_by, approved_by, items }: Promotion) {
  const { principal } = useViewer().token;
  const send = (verb: string, confirmation: string, body?: object) =>
    change("POST", api`/promotions/${id}/${verb}`, body).then(() => confirmation);
  if (state !== "open" && state !== "approved") return null;
  return (
    <>
      {principal === requested_by ? (
        <ActionButton label="Cancel the request" run={() => send("cancel", "Cancelled the promotion.")} />
      ) : (
        <DialogButton label="Reject">
          <FormDialog
            title="Reject the promotion?"
            submit="Reject"
            isDangerous
            onSubmit={(form) => send("reject", "Rejected the promotion.", { reason: form.text("reason") })}
          >
            <Field label="Reason" name="reason" />
          </FormDialog>
        </DialogButton>
      )}
      {state === "open" && principal !== requested_by && !approved_by.includes(principal) && (
        <ActionButton label="Approve" kind="primary" run={() => send("approve", "Approved the promotion.")} />
      )}
      {state === "approved" && (
        <DialogButton label="Apply" kind="primary">
          <FormDialog
            title={`Write ${count(items.length, "secret")} to ${to}?`}
            submit="Apply"
            environment={to}
            onSubmit={() => send("apply", "Applied the promotion.")}
          />
        </DialogButton>
      )}
    </>
  );
}

function ChangedFields({ kind, to_bytes, fields_added, fields_changed, fields_removed, warning }: PromotionItem) {
  const lines = Object.entries({ Added: fields_added, Changed: fields_changed, Removed: fields_removed }).filter(
    ([, fields]) => fields.length > 0,
  );
  const changed = to_bytes > 0 ? "the whole value" : "withheld: you or the requester may not read the target";
  return (
    <div class="stack tight">
      {lines.length === 0 && <span class="muted">{{ new: "the whole value", same: "none" }[kind] ?? changed}</span>}
      {lines.map(([verb, fields]) => (
        <span key={verb}>
          {verb}: <Tags items={fields} />
        </span>
      ))}
      {warning && <small class="notice warn">{warning}</small>}
    </div>
  );
}

export function PromotionPage({ id }: { id: string }) {
  const query = useQuery<Promotion>(api`/promotions/${id}`);
  return (
    <Page
      title={`Promotion ${id}`}
      environment={query.data?.to}
      crumbs={[
        ["Approvals", "#/approvals"],
        ["Promotions", "#/approvals/promotions"],
      ]}
      actions={query.data && <Actions {...query.data} />}
      command={shell`holdfast promote show ${id}`}
    >
      <Loaded query={query}>
        {(promotion) => (
          <>
            <Card title="Request" actions={<Badge>{promotion.state}</Badge>}>
              <Facts
                items={{
                  Route: <Route {...promotion} />,
                  "Requested by": <Person principal={promotion.requested_by} names={promotion.display_names} />,
                  Approvals: (
                    <>
                      {promotion.approved_by.length} of {promotion.approvals_needed}
                      <small class="muted">
                        <People principals={promotion.approved_by} names={promotion.display_names} />
                      </small>
                    </>
                  ),
                  Expires: ["open", "approved"].includes(promotion.state) && <Time at={promotion.expires_at} />,
                  Reason: promotion.reason,
                }}
              />
            </Card>
            <Card title="What changes" actions={<span class="muted">Values are never shown</span>}>
              <Table
                label="Differences"
                rows={promotion.items}
                empty={null}
                columns={{
                  Secret: ({ from, to }) => <span class="path">{from === to ? to : `${from} to ${to}`}</span>,
                  Change: ({ kind }) => <Badge>{kind}</Badge>,
                  Source: ({ from_version }) => `v${from_version}`,
                  Replaces: ({ to_version }) => (to_version ? `v${to_version}` : <span class="muted">nothing</span>),
                  Fields: (item) => <ChangedFields {...item} />,
                }}
              />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}
