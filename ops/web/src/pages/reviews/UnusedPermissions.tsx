import { useState } from "preact/hooks";
import { api } from "../../api/client";
import { useViewer } from "../../api/session";
import type { Rule } from "../../api/types";
import { putIfVersion } from "../../api/unchanged";
import { CoverageNotice, type Coverage } from "../../components/Coverage";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Choice } from "../../components/Form";
import { Card, Empty, Notice } from "../../components/Layout";
import { nameOf, Person, type Names } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { count, dateTime, parseDuration, sentence } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { PolicyImpact } from "../access/PolicyTest";
import { RuleLines } from "../access/RuleLines";
import { ReviewPage } from "./ReviewPage";

interface Proposal {
  policy: string;
  version: number;
  current_rules: Rule[];
  proposed_rules: Rule[];
  holders: number;
  warnings: string[];
}
interface Review {
  display_names: Names;
  principals: { principal: string; requests: number; unused: { policy: string; rule: Rule }[] }[];
  proposals: Proposal[];
  omitted: number;
  counted_from?: string;
  coverage: Coverage;
}

const PERIODS = ["7d", "30d", "90d", "365d"] as const;

function ProposalDialog({ policy, version, proposed_rules: rules, holders, warnings }: Proposal) {
  async function submit() {
    if (!(await putIfVersion(api`/policies/${policy}`, { rules }, version)))
      throw new Error(`Someone has changed ${policy} since this review. Cancel to see a new proposal.`);
    return `Saved the smaller policy ${policy}.`;
  }
  return (
    <FormDialog title={`Shrink the policy ${policy}?`} submit="Save the smaller policy" isDangerous onSubmit={submit}>
      <p>
        This applies at once to its {count(holders, "holder")}. What they do only rarely, such as in an incident, may be denied
        afterwards.
      </p>
      {warnings.length > 0 && (
        <Notice tone="warn" title="The proposal may remove too much">
          {warnings.map((warning) => (
            <p key={warning}>{sentence(warning)}</p>
          ))}
        </Notice>
      )}
      <div>
        <RuleLines rules={rules} />
      </div>
      <PolicyImpact name={policy} rules={rules} />
    </FormDialog>
  );
}

function Proposals({ proposals }: Review) {
  const { may } = useViewer();
  return (
    <Card title="Smaller policies">
      <Table
        label="Proposed policies"
        rows={proposals}
        rowKey={({ policy }) => policy}
        empty={<Empty icon="check" title="No policy can be smaller" />}
        columns={{
          Policy: ({ policy, holders }) => (
            <>
              {may("policies") ? <a href={href(`access/policies/${policy}`)}>{policy}</a> : policy}
              <small class="muted">{count(holders, "holder")}</small>
            </>
          ),
          Now: ({ current_rules }) => <RuleLines rules={current_rules} />,
          Proposed: ({ proposed_rules }) => <RuleLines rules={proposed_rules} />,
          Actions: (proposal) =>
            may("policies") &&
            proposal.proposed_rules.length > 0 && (
              <DialogButton label="Review" about={`the proposal for ${proposal.policy}`}>
                <ProposalDialog {...proposal} />
              </DialogButton>
            ),
        }}
      />
    </Card>
  );
}

function Principals({ principals, omitted, display_names }: Review) {
  return (
    <Card title="Unused permissions">
      <Table
        label="Unused permissions of each principal"
        rows={principals}
        rowKey={({ principal }) => principal}
        empty={<p class="muted">No principal holds a policy that can be reviewed.</p>}
        columns={{
          Principal: ({ principal }) => (
            <strong>
              <Person principal={principal} names={display_names} />
            </strong>
          ),
          Requests: ({ principal, requests }) => (
            <a
              href={href("audit", { actor: principal })}
              aria-label={`${count(requests, "request")} of ${nameOf(principal, display_names)}`}
            >
              {count(requests, "request")}
            </a>
          ),
          "Not used": ({ unused }) =>
            unused.length > 0 ? <RuleLines rules={unused.map(({ rule }) => rule)} /> : <span class="muted">nothing</span>,
        }}
      />
      {omitted > 0 && <p class="muted footnote">{count(omitted, "more entry is", "more entries are")} not listed.</p>}
    </Card>
  );
}

function Contents({ period }: { period: string }) {
  const query = useQuery<Review>(`/posture/access-review?within_ms=${parseDuration(period)}`);
  return (
    <Loaded query={query}>
      {(review) => (
        <>
          {review.counted_from && <p class="muted">Based on the requests since {dateTime(review.counted_from)}.</p>}
          <CoverageNotice coverage={review.coverage} />
          <Proposals {...review} />
          <Principals {...review} />
        </>
      )}
    </Loaded>
  );
}

export function UnusedPermissions() {
  const [period, setPeriod] = useState<(typeof PERIODS)[number]>("90d");
  return (
    <ReviewPage tab="unused permissions" command={`holdfast policy review --within ${period}`}>
      <Choice label="Period" options={PERIODS} value={period} onChange={setPeriod} />
      <Contents period={period} />
    </ReviewPage>
  );
}
