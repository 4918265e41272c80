// An administrator opens this page from the link of someone who may not read a secret, and knows no policy to request.
import { useMemo, useState } from "preact/hooks";
import { needsApproval, propose } from "../../api/change-requests";
import { api, ApiError, change, get } from "../../api/client";
import { useViewer } from "../../api/session";
import type { Policy, Rule } from "../../api/types";
import { DurationChoice, offeredDuration } from "../../components/DurationChoice";
import { Card, Empty, Facts, Notice, Page } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Problem, Requires } from "../../components/Problem";
import { toast } from "../../components/Toast";
import { parseDuration } from "../../lib/format";
import { useAction } from "../../lib/hooks";
import { href } from "../../lib/router";
import { grantCommand, listsPolicies, newPolicyName, type ReadGrant } from "../secret/read-policies";
import { describeConditions, RuleLines } from "./RuleLines";

const ruleOf = ({ environment, path }: ReadGrant): Rule => ({ environment, path, capabilities: ["read"], deny: false });

const isJust = ({ rules, vault_text }: Policy, { environment, path }: ReadGrant) =>
  !vault_text &&
  rules.length === 1 &&
  rules.every(
    (rule) =>
      rule.environment === environment &&
      rule.path === path &&
      rule.capabilities.join() === "read" &&
      !rule.deny &&
      !describeConditions(rule.conditions),
  );

function GrantForm({ newName, ...wanted }: ReadGrant & { newName: string }) {
  const [viewer, action] = [useViewer(), useAction()];
  const [ttl, setTtl] = useState(wanted.ttl);
  const [granted, setGranted] = useState("");
  /** Reuses the policy of an earlier request for this secret, so that they do not pile up. */
  async function ensurePolicy(): Promise<string> {
    const policies = listsPolicies(viewer) ? (await get<{ policies: Policy[] }>("/policies")).policies : [];
    const existing = policies.find((policy) => policy.name.startsWith("read-") && isJust(policy, wanted));
    if (!existing) await change("PUT", api`/policies/${newName}`, { rules: [ruleOf(wanted)] });
    return existing?.name ?? newName;
  }
  async function give() {
    const policy = await ensurePolicy();
    const grant = { grantee: wanted.to, policies: [policy], ttl_ms: parseDuration(ttl) };
    try {
      await change("POST", "/policy-grants", grant);
      setGranted(policy);
    } catch (error) {
      // Only an unrestricted administrator may grant a policy that they do not hold.
      if (!needsApproval(error) && !(error instanceof ApiError && error.status === 403)) throw error;
      toast(await propose({ admin: { grant } }, `To read ${wanted.environment}:${wanted.path}`));
    }
  }
  const person = <Person principal={wanted.to} />;
  if (granted)
    return (
      <Notice tone="good" title="Access was given">
        <p>
          {person} has the policy <a href={href(`access/policies/${granted}`)}>{granted}</a> for {ttl}. They must reload their
          page. If they logged in with a password, they must log in again.
        </p>
      </Notice>
    );
  return (
    <Card title="Requested access">
      <div class="stack">
        <Facts items={{ For: person, "A policy with the rule": <RuleLines rules={[ruleOf(wanted)]} /> }} />
        <DurationChoice initial={wanted.ttl} onChange={setTtl} />
        <p class="muted">Anyone can write such a link, so check that this person sent it and needs the secret.</p>
        <Problem error={action.error} />
        <div class="actions">
          <button type="button" class="primary" aria-busy={action.isBusy} onClick={() => action.run(give)}>
            Give access
          </button>
        </div>
      </div>
    </Card>
  );
}

export function GiveAccess({ query }: { query: URLSearchParams }) {
  const [environment = "", path = "", to = ""] = ["environment", "path", "to"].map((name) => query.get(name) ?? "");
  const wanted = { environment, path, to, ttl: offeredDuration(query.get("ttl")) };
  const newName = useMemo(() => newPolicyName(path), [String(query)]);
  // In a rule, these would match more than one secret.
  const isOneSecret = environment && path && to && !/\*|(^|\/)\+(\/|$)|\{\{/.test(`${environment}/${path}`);
  return (
    <Page
      title="Give access to a secret"
      environment={environment}
      crumbs={[["Access", "#/access"]]}
      command={isOneSecret ? grantCommand(wanted, newName) : "holdfast policy grant --help"}
    >
      <Requires capability="identities">
        <Requires capability="policies">
          {isOneSecret ? (
            <GrantForm key={String(query)} {...wanted} newName={newName} />
          ) : (
            <Empty icon="warning" title="This link does not name one secret and one person">
              Ask its sender to choose Request access on the secret, and to copy the link again.
            </Empty>
          )}
        </Requires>
      </Requires>
    </Page>
  );
}
