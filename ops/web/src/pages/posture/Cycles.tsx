import { useState } from "preact/hooks";
import { change } from "../../api/client";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Checkbox, Checkboxes, Field, type FormValues } from "../../components/Form";
import { Card, Empty, Facts } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded, Requires } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Tags, Time } from "../../components/Text";
import { duration } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, navigate } from "../../lib/router";
import { totalOf, type Cycle } from "./Cycle";
import { PosturePage } from "./PosturePage";

interface Settings {
  every_ms: number;
  apply: boolean;
  allowed: string[];
  standing_rules: { action: string }[];
  unused_after_ms: number;
  next_at?: string;
}

const ACTIONS = ["rotate-overdue", "rotate-exposed", "retry-rotation", "revoke-unused-token", "save-snapshot"];

const allowedBy = ({ allowed, standing_rules }: Settings) => [
  ...new Set([...allowed, ...standing_rules.map(({ action }) => action)]),
];

function PlanDialog(settings: Settings) {
  const [isApplied, setApplied] = useState(false);
  const allowed = allowedBy(settings);
  async function submit(form: FormValues) {
    const { id } = await change<Cycle>("POST", "/pdca/cycles", { apply: isApplied, allow: form.all("allow") });
    navigate(href(`posture/pdca/${id}`));
    return `Planned cycle ${id}.`;
  }
  return (
    <FormDialog title="Plan a cycle" submit="Plan" onSubmit={submit}>
      <p>Planning changes nothing. You see the tasks before any is carried out.</p>
      {allowed.length > 0 && <p class="muted">Always allowed: {allowed.join(", ")}.</p>}
      <Checkboxes
        label="Allow in this cycle"
        name="allow"
        options={ACTIONS.filter((action) => !allowed.includes(action))}
        initial={[]}
      />
      <Checkbox checked={isApplied} onChange={setApplied}>
        Carry out the allowed tasks, instead of a dry run
      </Checkbox>
    </FormDialog>
  );
}

function SettingsDialog(saved: Settings) {
  const [isApplied, setApplied] = useState(saved.apply);
  const texts = {
    every_ms: saved.every_ms > 0 ? duration(saved.every_ms) : "",
    unused_after_ms: duration(saved.unused_after_ms),
  };
  async function submit(form: FormValues) {
    const [before, chosen] = [allowedBy(saved), form.all("allowed")];
    const edited = Object.entries(texts).filter(([name, text]) => form.raw(name) !== text);
    await change("PATCH", "/pdca/settings", {
      ...Object.fromEntries(edited.map(([name]) => [name, form.duration(name)])),
      apply: isApplied,
      allow: chosen.filter((action) => !before.includes(action)),
      disallow: before.filter((action) => !chosen.includes(action)),
    });
    return "Saved the settings.";
  }
  return (
    <FormDialog title="Schedule and allowed actions" submit="Save" onSubmit={submit}>
      <div class="fields">
        <Field label="Run every" name="every_ms" initial={texts.every_ms} placeholder="only on request" hint="Such as 1d." />
        <Field
          label="Unused after"
          name="unused_after_ms"
          initial={texts.unused_after_ms}
          required
          hint="For secrets and tokens."
        />
      </div>
      <Checkboxes label="Allowed actions and standing rules" name="allowed" options={ACTIONS} initial={allowedBy(saved)} />
      <Checkbox checked={isApplied} onChange={setApplied}>
        Scheduled cycles carry out these actions, instead of a dry run
      </Checkbox>
    </FormDialog>
  );
}

function SettingsCard(settings: Settings) {
  const { every_ms, apply, allowed, standing_rules, next_at } = settings;
  const actions = (
    <>
      <DialogButton label="Edit settings">
        <SettingsDialog {...settings} />
      </DialogButton>
      <DialogButton label="Plan a cycle" kind="primary">
        <PlanDialog {...settings} />
      </DialogButton>
    </>
  );
  return (
    <Card title="Plan, do, check, act" actions={actions}>
      <Facts
        items={{
          Schedule: every_ms > 0 ? `every ${duration(every_ms)}${apply ? "" : ", as a dry run"}` : "only on request",
          "Next cycle": next_at && <Time at={next_at} />,
          "Allowed actions": <Tags items={allowed} />,
          "Standing rules": <Tags items={standing_rules.map(({ action }) => action)} />,
        }}
      />
    </Card>
  );
}

function Contents() {
  const [settings, list] = [useQuery<Settings>("/pdca/settings"), useQuery<{ cycles: Cycle[] }>("/pdca/cycles")];
  return (
    <>
      <Loaded query={settings}>{(data) => <SettingsCard {...data} />}</Loaded>
      <Card title="Recent cycles">
        <Loaded query={list}>
          {({ cycles }) => (
            <Table
              label="List of cycles"
              rows={cycles}
              rowKey={({ id }) => id}
              empty={
                <Empty icon="rotation" title="No cycle has run yet" command="holdfast remediation run">
                  A cycle finds what is wrong, fixes what you allow, measures again, and keeps what helped as a standing rule.
                </Empty>
              }
              columns={{
                Cycle: ({ id, dry_run }) => (
                  <>
                    <a href={href(`posture/pdca/${id}`)}>Cycle {id}</a> {dry_run && <Badge>dry run</Badge>}
                  </>
                ),
                Started: ({ phases, scheduled, started_by }) => (
                  <>
                    <Time at={phases[0]?.at} /> by {scheduled ? "the schedule" : <Person principal={started_by} />}
                  </>
                ),
                "Last phase": ({ phase }) => phase,
                Findings: ({ before, after }) => `${totalOf(before)}${after ? `, then ${totalOf(after)}` : ""}`,
                Tasks: ({ task_counts }) => (
                  <Tags items={Object.entries(task_counts).map(([state, amount]) => `${amount} ${state}`)} />
                ),
              }}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}

export function Cycles() {
  return (
    <PosturePage tab="pdca cycles" command="holdfast remediation list">
      <Requires capability="governance">
        <Contents />
      </Requires>
    </PosturePage>
  );
}
