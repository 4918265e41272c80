import { useState } from "preact/hooks";
import { api, change, collect } from "../../api/client";
import { useViewer } from "../../api/session";
import { CoverageNotice } from "../../components/Coverage";
import { FormDialog } from "../../components/Dialog";
import { Checkbox, Checkboxes, Field, formValues, type FormValues } from "../../components/Form";
import { Notice } from "../../components/Layout";
import { Problem } from "../../components/Problem";
import { Time } from "../../components/Text";
import { count, duration } from "../../lib/format";
import { useAction } from "../../lib/hooks";

export interface DetectionRule {
  name: string;
  enabled: boolean;
  description: string;
  threshold?: number;
  window_ms?: number;
  factor?: number;
  learning_ms?: number;
  actions: string[];
  duration_ms: number;
  reads_per_minute: number;
  escalate_after_ms: number;
  escalate_actions: string[];
  allowed_actions: string[];
}
interface Finding {
  at?: string;
  text: string;
}

const REPLAY_DAYS = 30;
const FINDINGS_SHOWN = 10;
const LABELS = {
  threshold: "Threshold",
  window_ms: "Window",
  factor: "Times the usual peak",
  learning_ms: "Learning period",
  duration_ms: "Length of a measure",
  reads_per_minute: "Limit (reads a minute)",
  escalate_after_ms: "Escalate after",
};
type Setting = keyof typeof LABELS;

const textOf = (name: Setting, value = 0) => (name.endsWith("_ms") ? (value > 0 ? duration(value) : "") : String(value));

/** Only what was edited is sent, so that another person's change to the rest is kept. */
function editsOf(form: FormValues, rule: DetectionRule): Record<string, unknown> {
  const edits: Record<string, unknown> = form.has("enabled") === rule.enabled ? {} : { enabled: !rule.enabled };
  for (const name of Object.keys(LABELS) as Setting[]) {
    if (!form.has(name) || form.raw(name) === textOf(name, rule[name])) continue;
    if (!name.endsWith("_ms") && !/^\d{1,9}$/.test(form.text(name))) throw new Error(`${LABELS[name]} must be a whole number.`);
    edits[name] = name.endsWith("_ms") ? form.duration(name) : Number(form.text(name));
  }
  for (const name of ["actions", "escalate_actions"] as const) {
    const chosen = form.all(name);
    if (chosen.toSorted().join() !== rule[name].toSorted().join()) edits[name] = chosen.length > 0 ? chosen : ["alert"];
  }
  return edits;
}

function Findings({ findings }: { findings: Finding[] }) {
  return (
    <Notice tone="info" title={`In the last ${REPLAY_DAYS} days it would have raised ${count(findings.length, "alert")}`}>
      {findings.slice(-FINDINGS_SHOWN).map(({ at, text }, index) => (
        <p key={index}>
          <Time at={at} />: {text}
        </p>
      ))}
    </Notice>
  );
}

export function RuleDialog({ rule }: { rule: DetectionRule }) {
  const [isEnabled, setEnabled] = useState(rule.enabled);
  const [findings, setFindings] = useState<Finding[] | undefined>(undefined);
  const [gaps, setGaps] = useState<{ text: string }[]>([]);
  const [replaying, viewer] = [useAction(), useViewer()];
  const field = (name: Setting, hint?: string) =>
    rule[name] !== undefined && <Field label={LABELS[name]} name={name} initial={textOf(name, rule[name])} hint={hint} />;
  async function replay(form: HTMLFormElement | null) {
    setFindings(undefined);
    if (!form) return;
    const { enabled: _enabled, ...edits } = editsOf(formValues(form), rule);
    const body = { from: new Date(Date.now() - REPLAY_DAYS * 86_400_000).toISOString(), rule: { name: rule.name, ...edits } };
    const events = await collect<{ finding?: Finding; progress?: { done: boolean }; gaps?: string[] }>("/detection/replay", body);
    if (!events.at(-1)?.progress?.done) throw new Error("The replay ended early. Try again.");
    setGaps(events.flatMap((event) => event.gaps ?? []).map((text) => ({ text })));
    setFindings(events.flatMap(({ finding }) => finding ?? []));
  }
  async function submit(form: FormValues) {
    const edits = editsOf(form, rule);
    if (Object.keys(edits).length === 0) return "Nothing was changed.";
    // The settings of a rule that is off are accepted only if the request says that it stays off.
    await change("PATCH", api`/detection/rules/${rule.name}`, form.has("enabled") ? edits : { ...edits, enabled: false });
    return `Saved the rule ${rule.name}.`;
  }
  const hasMeasures = rule.allowed_actions.length > 0;
  return (
    <FormDialog title={`Edit rule ${rule.name}`} submit="Save" onSubmit={submit}>
      <div class="stack" onInput={() => setFindings(undefined)}>
        <p class="muted">It matches when {rule.description}.</p>
        <Checkbox name="enabled" checked={isEnabled} onChange={setEnabled}>
          The rule is on
        </Checkbox>
        {[rule.threshold, rule.window_ms, rule.factor, rule.learning_ms].some((value) => value !== undefined) && (
          <div class="fields">
            {field("threshold")}
            {field("window_ms")}
            {field("factor")}
            {field("learning_ms")}
          </div>
        )}
        {hasMeasures && (
          <Checkboxes label="Measures besides the alert" name="actions" options={rule.allowed_actions} initial={rule.actions} />
        )}
        <div class="fields">
          {hasMeasures && field("duration_ms")}
          {rule.allowed_actions.includes("rate-limit") && field("reads_per_minute")}
          {field("escalate_after_ms", "Unless it is acknowledged. Empty means never.")}
        </div>
        {hasMeasures && (
          <Checkboxes
            label="Measures on escalation"
            name="escalate_actions"
            options={rule.allowed_actions}
            initial={rule.escalate_actions}
          />
        )}
      </div>
      {viewer.may("audit") && (
        <div>
          <button
            type="button"
            aria-busy={replaying.isBusy}
            onClick={({ currentTarget }) => replaying.run(() => replay(currentTarget.form))}
          >
            Try it on the last {REPLAY_DAYS} days
          </button>
        </div>
      )}
      <Problem error={replaying.error} />
      {findings && <CoverageNotice coverage={{ complete: gaps.length === 0, gaps, notes: [] }} />}
      {findings && <Findings findings={findings} />}
    </FormDialog>
  );
}
