import { api, change } from "../../api/client";
import { VAULT_ENVIRONMENT, type Viewer } from "../../api/permissions";
import { useViewer } from "../../api/session";
import type { Promotion, PromotionItem } from "../../api/types";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Field, type FormValues } from "../../components/Form";
import { Card, Empty, Facts, Page } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, EnvironmentBadge, Time } from "../../components/Text";
import { count, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, navigate } from "../../lib/router";
import { readPromotionValues, revealableItems } from "./promotion-values";
import { ChangedFields, Progress, RequestActions, Requester } from "./RequestParts";
import { WhatChanges } from "./WhatChanges";

function PlanDialog({ sources, targets }: { sources: string[]; targets: string[] }) {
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
        <Field label="From" name="from" options={sources} />
        <Field label="To" name="to" options={targets} initial={targets.find((name) => name !== sources[0])} />
      </div>
      <Field label="Secrets" name="paths" rows={3} required hint="One path on each line. End a folder with a slash." />
    </FormDialog>
  );
}

export function PlanButton() {
  const { environments, may } = useViewer();
  const targets = environments.map(({ name }) => name).filter((name) => name !== VAULT_ENVIRONMENT && may("promote", name));
  const sources = targets.filter((name) => may("read", name));
  if (sources.length === 0 || targets.length < 2) return null;
  return (
    <DialogButton label="Request promotion" kind="primary">
      <PlanDialog sources={sources} targets={targets} />
    </DialogButton>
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

function withoutFields({ kind, to_bytes }: PromotionItem): string {
  if (kind === "same") return "none";
  return kind === "new" || to_bytes > 0 ? "the whole value" : "withheld: you or the requester may not read the target";
}

function canFinish({ may }: Viewer, { from, to, items, approved_by, approvals_needed }: Promotion): boolean {
  const mayApply = (item: PromotionItem) =>
    may("read", from, item.from) && may("promote", from, item.from) && may("promote", to, item.to);
  return approved_by.length + 1 === approvals_needed && items.every(mayApply);
}

export function PromotionPage({ id }: { id: string }) {
  const viewer = useViewer();
  const query = useQuery<Promotion>(api`/promotions/${id}`);
  return (
    <Page
      title={`Promotion ${id}`}
      summary={
        query.data && (
          <>
            <Route {...query.data} /> · <Requester {...query.data} reason="" />
          </>
        )
      }
      environment={query.data?.to}
      crumbs={[
        ["Approvals", "#/approvals"],
        ["Promotions", "#/approvals/promotions"],
      ]}
      actions={
        query.data && (
          <RequestActions
            noun="promotion"
            url={api`/promotions/${id}`}
            environment={query.data.to}
            allowed={query.data.actions}
            canFinish={canFinish(viewer, query.data)}
            effect={`This writes ${count(query.data.items.length, "secret")} to ${query.data.to}.`}
          />
        )
      }
      command={shell`holdfast promote get ${id}`}
    >
      <Loaded query={query}>
        {(promotion) => (
          <>
            <WhatChanges
              read={revealableItems(viewer, promotion).length > 0 ? () => readPromotionValues(viewer, promotion) : undefined}
            >
              <Table
                label="Differences"
                rows={promotion.items}
                empty={null}
                columns={{
                  Secret: ({ from, to }) => <span class="path">{from === to ? to : `${from} to ${to}`}</span>,
                  Change: ({ kind }) => <Badge>{kind}</Badge>,
                  Source: ({ from_version }) => `v${from_version}`,
                  Replaces: ({ to_version }) => (to_version ? `v${to_version}` : <span class="muted">nothing</span>),
                  Fields: (item) => <ChangedFields item={item} otherwise={withoutFields(item)} />,
                }}
              />
            </WhatChanges>
            <Card title="Request" actions={<Badge>{promotion.state}</Badge>}>
              <Facts
                items={{
                  Approvals: <Progress {...promotion} />,
                  Expires: ["open", "approved"].includes(promotion.state) && <Time at={promotion.expires_at} />,
                  "Rejected because": promotion.reason,
                }}
              />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}
