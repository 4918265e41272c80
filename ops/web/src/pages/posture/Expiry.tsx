import { change } from "../../api/client";
import { useViewer } from "../../api/session";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Field, type FormValues } from "../../components/Form";
import { Card, Tiles } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { duration } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { PosturePage } from "./PosturePage";

interface Periods {
  type: string;
  period_ms: number;
  lead_ms: number;
}
interface Status {
  secrets: number;
  scheduled: number;
  expiring: number;
  overdue: number;
  pending_rotations: number;
  settings: { types: Periods[] };
}

const textOf = (ms: number) => (ms > 0 ? duration(ms) : "");

function PeriodsDialog(saved: Periods) {
  async function submit(form: FormValues) {
    const edited = (["period_ms", "lead_ms"] as const).filter((name) => form.raw(name) !== textOf(saved[name]));
    if (edited.length === 0) return "Nothing was changed.";
    await change("PATCH", "/expiry", {
      type: saved.type,
      ...Object.fromEntries(edited.map((name) => [name, form.duration(name)])),
    });
    return `Saved the periods of ${saved.type}.`;
  }
  return (
    <FormDialog title={`Periods of the type ${saved.type}`} submit="Save" onSubmit={submit}>
      <div class="fields">
        <Field label="Due after" name="period_ms" initial={textOf(saved.period_ms)} placeholder="never" hint="Such as 90d." />
        <Field
          label="Lead time"
          name="lead_ms"
          initial={textOf(saved.lead_ms)}
          hint="Such as 30d. At most half of the period applies."
        />
      </div>
      <p class="muted">This applies to existing secrets in all environments too.</p>
    </FormDialog>
  );
}

export function Expiry() {
  const query = useQuery<Status>("/expiry");
  const mayChange = useViewer().may("governance");
  return (
    <PosturePage tab="expiry" command="holdfast expiry status">
      <Loaded query={query}>
        {({ secrets, scheduled, expiring, overdue, pending_rotations, settings: { types } }) => (
          <>
            <Tiles
              items={{
                Secrets: secrets,
                "On a schedule": scheduled,
                Expiring: expiring,
                Overdue: overdue,
                "Pending rotations": pending_rotations,
              }}
            />
            <Card title="When a secret is due">
              <p class="muted">
                Within the lead time, the owner gets a notice. Nothing is rotated without a schedule. A value stays readable when
                it is overdue.
              </p>
              <Table
                label="Periods of each type"
                rows={types}
                empty={null}
                columns={{
                  Type: ({ type }) => <strong>{type}</strong>,
                  "Due after": ({ period_ms }) => textOf(period_ms) || <span class="muted">never</span>,
                  "Lead time": ({ period_ms, lead_ms }) => period_ms > 0 && duration(lead_ms),
                  Actions: (periods) =>
                    mayChange && (
                      <DialogButton label="Edit" about={periods.type}>
                        <PeriodsDialog {...periods} />
                      </DialogButton>
                    ),
                }}
              />
            </Card>
          </>
        )}
      </Loaded>
    </PosturePage>
  );
}
