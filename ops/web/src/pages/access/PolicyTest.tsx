// Questions for the cluster's own policy engine. The browser evaluates no rule.
import { useEffect, useState } from "preact/hooks";
import { call } from "../../api/client";
import type { Judgement, Rule } from "../../api/types";
import { CoverageNotice, type Coverage } from "../../components/Coverage";
import { Checkbox } from "../../components/Form";
import { Card, Notice } from "../../components/Layout";
import { Person, type Names } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Badge } from "../../components/Text";
import { count } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { CAPABILITIES, TextInput } from "./RuleEditor";

/** Each question is an audit record, so it is sent only when the typing pauses. */
function useAnswer<T>(path: string, question: object) {
  const text = JSON.stringify(question);
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), 500);
    return () => clearTimeout(timer);
  }, [text]);
  const answer = useQuery(settled, (body) => call<T>("POST", path, { body: JSON.parse(body), isPreview: true }));
  return settled === text ? answer : {};
}

export function Reason({ judgement: { decided_by: rule, why } }: { judgement: Judgement }) {
  if (!rule || rule.policy === "root") return <>{rule ? "holds the root policy" : why}</>;
  return (
    <>
      rule {rule.number} of <a href={href(`access/policies/${rule.policy}`)}>{rule.policy}</a>
      {rule.roles.length > 0 && `, through the role ${rule.roles.join(", ")}`}
    </>
  );
}

export function PolicyTest({ name, first, isEdited }: { name: string; first?: Rule; isEdited: boolean }) {
  const [question, setQuestion] = useState({
    capability: first?.capabilities[0] ?? "read",
    environment: first?.environment.replace("*", "development") ?? "development",
    path: first?.path.replaceAll(/[*+]/g, "example") ?? "",
    mfa: false,
  });
  const answer = useAnswer<{ judgements: Judgement[] }>("/policy-tests", { ...question, policies: [name] });
  return (
    <Card title="Test the saved policy">
      <div class="stack">
        <label class="field">
          Capability
          <select
            value={question.capability}
            onInput={(event) => setQuestion({ ...question, capability: event.currentTarget.value })}
          >
            {CAPABILITIES.map((capability) => (
              <option key={capability}>{capability}</option>
            ))}
          </select>
        </label>
        <TextInput
          label="In environment"
          value={question.environment}
          placeholder="Empty for the system"
          onInput={(environment) => setQuestion({ ...question, environment })}
        />
        <TextInput label="On path" value={question.path} onInput={(path) => setQuestion({ ...question, path })} />
        <Checkbox checked={question.mfa} onChange={(mfa) => setQuestion({ ...question, mfa })}>
          Logged in with a second factor
        </Checkbox>
        <Loaded query={answer}>
          {({ judgements: [judgement] }) =>
            judgement && (
              <Notice tone={judgement.allowed ? "good" : "warn"} title={judgement.allowed ? "Allowed" : "Denied"}>
                <p>
                  <Reason judgement={judgement} />
                </p>
              </Notice>
            )
          }
        </Loaded>
        {isEdited && <small class="muted">Your unsaved changes are not part of this test.</small>}
      </div>
    </Card>
  );
}

interface Simulation {
  changes: { allowed: boolean; actor: string; operation: string; environment: string; subject: string; count: number }[];
  same: number;
  display_names: Names;
  not_listed: number;
  coverage: Coverage;
}

const CHANGES_MAX = 10;

/** Replays recent requests against the unsaved rules. */
export function PolicyImpact({ name, rules }: { name: string; rules: Rule[] }) {
  const answer = useAnswer<Simulation>("/policy-simulations", { policy: { name, rules } });
  return (
    <Card title="Effect of your changes">
      <Loaded query={answer}>
        {({ changes, same, not_listed, coverage, display_names }) => (
          <>
            <CoverageNotice coverage={coverage} />
            <p class="muted">
              {count(same, "recent request")} would be decided as before
              {changes.length > 0 ? ", but not these:" : ". None would change."}
            </p>
            <ul class="rows">
              {changes.slice(0, CHANGES_MAX).map((change, index) => (
                <li key={index}>
                  <Badge>{change.allowed ? "allowed" : "denied"}</Badge>
                  <span>
                    <strong>
                      <Person principal={change.actor} names={display_names} />
                    </strong>{" "}
                    {change.operation}
                    <small class="muted">
                      {change.environment} {change.subject}, {count(change.count, "time")}
                    </small>
                  </span>
                </li>
              ))}
              {changes.length > CHANGES_MAX && <li>and {changes.length - CHANGES_MAX + not_listed} more</li>}
            </ul>
          </>
        )}
      </Loaded>
    </Card>
  );
}
