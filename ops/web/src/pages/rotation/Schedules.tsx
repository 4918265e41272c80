import { api, call, change } from "../../api/client";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Checkbox, Field, type FormValues } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { count, duration } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { queryString } from "../../lib/router";

interface Schedule {
  path: string;
  folder: string;
  type: string;
  every?: string;
  every_ms?: number;
  cron?: string;
  before_expiry_days?: number;
  after_read_ms?: number;
  strategy: string;
  connection: string;
}

const DEFAULT_STRATEGY = "default";

const targetOf = ({ path, folder, type }: Schedule) => path || folder || `type ${type}`;

function when({ every, every_ms, cron, before_expiry_days, after_read_ms }: Schedule): string {
  if (every_ms) return `every ${duration(every_ms)}`;
  if (after_read_ms !== undefined) return `${duration(after_read_ms)} after a read`;
  return every ?? cron ?? `${count(before_expiry_days ?? 0, "day")} before expiry`;
}

export function ScheduleDialog({ environment, target }: { environment: string; target?: string }) {
  async function submit(form: FormValues) {
    const [name, url] = [form.text("target"), api`/environments/${environment}/schedules`];
    // A put would replace the whole schedule, with the settings that this form does not have.
    const { schedules } = await call<{ schedules: Schedule[] }>("GET", url);
    if (schedules.some((schedule) => targetOf(schedule) === name))
      throw new Error(`${name} has a schedule. Remove it first, or change it with holdfast rotate schedule update.`);
    const body = {
      [name.endsWith("/") ? "folder" : "path"]: name,
      every: form.text("every"),
      connection: form.text("connection"),
      strategy: form.text("strategy") === DEFAULT_STRATEGY ? undefined : form.text("strategy"),
      generator: form.has("generate") ? { kind: name.endsWith("/") ? "password" : "auto" } : undefined,
    };
    await change("PUT", url, body);
    return "Added the schedule.";
  }
  return (
    <FormDialog title="Add a rotation schedule" submit="Add" environment={environment} onSubmit={submit}>
      <Field
        label="Secret or folder"
        name="target"
        initial={target}
        required
        hint="End a folder with a slash. Only generated values are replaced, unless a database or webhook accepts them."
      />
      <Field label="Interval" name="every" options={["hourly", "daily", "weekly", "monthly", "never"]} initial="monthly" />
      <Field
        label="Connection"
        name="connection"
        hint="Optional: the database or webhook that must accept the new value first."
      />
      <Field
        label="Strategy"
        name="strategy"
        options={[DEFAULT_STRATEGY, "graceful", "two-users", "immediate"]}
        hint="The default is graceful. A database keeps one password per user, so it needs a choice. With two-users, two of them alternate, so that no login fails."
      />
      <Checkbox name="generate">Also replace values that people entered, with random ones</Checkbox>
    </FormDialog>
  );
}

export function Schedules({ environment }: { environment: string }) {
  const url = api`/environments/${environment}/schedules`;
  const query = useQuery<{ schedules: Schedule[] }>(url);
  const remove = ({ path, folder, type }: Schedule) =>
    change("DELETE", url + queryString({ path, folder, type })).then(() => "Removed the schedule.");
  return (
    <Card title="Schedules">
      <Loaded query={query}>
        {({ schedules }) => (
          <Table
            label="List of schedules"
            rows={schedules}
            empty={
              <Empty icon="clock" title="No schedules">
                A schedule covers one secret, a folder, or all secrets of a type.
              </Empty>
            }
            columns={{
              Covers: (schedule) => <span class="path">{targetOf(schedule)}</span>,
              When: when,
              Strategy: ({ strategy }) => strategy,
              Connection: ({ connection }) => connection || <span class="muted">none</span>,
              Actions: (schedule) => (
                <DialogButton label="Remove" about={targetOf(schedule)}>
                  <FormDialog
                    title={`Stop rotating ${targetOf(schedule)}?`}
                    submit="Remove"
                    environment={environment}
                    isDangerous
                    onSubmit={() => remove(schedule)}
                  />
                </DialogButton>
              ),
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
