import { useState } from "preact/hooks";
import { api, change } from "../../api/client";
import { useViewer } from "../../api/session";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Choice, Field, type FormValues } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, Message, Time } from "../../components/Text";
import { count } from "../../lib/format";
import { usePolled } from "../../lib/hooks";
import { href } from "../../lib/router";

export interface Measure {
  id: number;
  action: string;
  rule: string;
  principal: string;
  display_name: string;
  environment: string;
  state: string;
  text: string;
  started_at?: string;
  ends_at?: string;
  lifted_by: string;
  reads_per_minute: number;
  rotated: number;
  not_rotated: number;
}

export function describeMeasure({ action, principal, display_name, environment, reads_per_minute }: Measure): string {
  const name = display_name || principal;
  const texts: Record<string, string> = {
    suspend: `Suspension of ${name}`,
    "rate-limit": `Limit of ${count(reads_per_minute, "read")} a minute for ${name}`,
    seal: `Seal of ${environment}`,
    rotate: `Rotation of what ${name} has read`,
  };
  return texts[action] ?? `${action}: ${name}`;
}

function LiftDialog(measure: Measure) {
  const submit = (form: FormValues) =>
    change("POST", api`/protection/measures/${measure.id}/lift`, { reason: form.text("reason") }).then(
      () => "Lifted the measure.",
    );
  return (
    <FormDialog title={`Lift measure ${measure.id}?`} submit="Lift" environment={measure.environment} onSubmit={submit}>
      <p>
        <strong>{describeMeasure(measure)}.</strong> {measure.text}
      </p>
      <Field label="Reason" name="reason" hint="It is recorded. If the cause is ordinary work, also silence or tune the rule." />
    </FormDialog>
  );
}

export function Measures() {
  const [shown, setShown] = useState<"Active" | "All">("Active");
  const query = usePolled<{ measures: Measure[] }>(`/protection/measures?include_ended=${shown === "All"}`, () => 15_000);
  const mayLift = useViewer().may("governance");
  return (
    <Card
      title={`${shown} measures`}
      actions={<Choice label="Show" options={["Active", "All"]} value={shown} onChange={setShown} />}
    >
      <Loaded query={query}>
        {({ measures }) => (
          <Table
            label="List of measures"
            rows={measures}
            rowKey={({ id }) => id}
            empty={
              <Empty icon="check" title="No measures" command="holdfast detect rule update canary --action suspend">
                A rule can limit or suspend a principal, rotate what it has read, or seal an environment.
              </Empty>
            }
            columns={{
              Measure: (measure) => (
                <>
                  <strong>{describeMeasure(measure)}</strong>
                  <small>
                    <Message text={measure.text} />
                  </small>
                  {measure.action === "rotate" && (
                    <small>
                      {count(measure.rotated, "rotation")} started; {count(measure.not_rotated, "secret")} must be replaced by
                      hand.
                    </small>
                  )}
                  <small class="muted">
                    rule {measure.rule},{" "}
                    <a href={href("audit", { actor: measure.principal })}>
                      requests of <Person principal={measure.principal} name={measure.display_name} />
                    </a>
                  </small>
                </>
              ),
              State: ({ state, lifted_by }) => (
                <>
                  <Badge tone={state === "active" ? "bad" : "plain"}>{state}</Badge>
                  {lifted_by && (
                    <small class="muted">
                      by <Person principal={lifted_by} />
                    </small>
                  )}
                </>
              ),
              Started: ({ started_at }) => <Time at={started_at} />,
              End: ({ ends_at }) => <Time at={ends_at} />,
              Actions: (measure) =>
                mayLift &&
                measure.state === "active" && (
                  <DialogButton label="Lift" about={`measure ${measure.id}`}>
                    <LiftDialog {...measure} />
                  </DialogButton>
                ),
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
