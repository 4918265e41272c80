import { api, ApiError, change } from "../api/client";
import { ActionButton, DialogButton, FormDialog } from "../components/Dialog";
import { Field, type FormValues } from "../components/Form";
import { Card, Empty, Facts, Notice, Page } from "../components/Layout";
import { Loaded, Requires } from "../components/Problem";
import { Table } from "../components/Table";
import { Badge, Command, Tags } from "../components/Text";
import { bytes, dateTime, duration, number, sentence, shell } from "../lib/format";
import { useQuery } from "../lib/hooks";

interface Backups {
  restorable?: { revision: number; stamp: string; problem?: string };
  entries: { file: string; kind: string; bytes: number; revision: number; stamp_us: number }[];
  place: string;
  bad: string[];
  saved_age_ms?: number;
  drill_age_ms?: number;
  drill_passed: boolean;
  failing: boolean;
}

const age = (ms?: number) => (ms === undefined ? <Badge tone="warn">never</Badge> : `${duration(ms)} ago`);

function NoLocation() {
  return (
    <Card title="Backups">
      <Empty icon="archive" title="No backup location is set" command="holdfast snapshot save --to ./backups">
        Set <code>backup.to</code> on every node to a directory or an S3 bucket, and the leader saves snapshots there. Until then,
        save one yourself.
      </Empty>
    </Card>
  );
}

function NameButton({ file, name }: { file: string; name?: string }) {
  const remove = () => change("DELETE", api`/snapshots/names/${name ?? ""}`).then(() => "The snapshot can be pruned again.");
  const add = (form: FormValues) =>
    change("PUT", api`/snapshots/names/${form.text("name")}`, { file }).then(() => "Named the snapshot.");
  if (name) return <ActionButton label="Remove name" about={name} run={remove} />;
  return (
    <DialogButton label="Name" about={file}>
      <FormDialog title="Name this snapshot" submit="Save" onSubmit={add}>
        <Field
          label="Name"
          name="name"
          required
          placeholder="e.g. before-upgrade"
          hint="A snapshot that has a name is never pruned."
        />
      </FormDialog>
    </DialogButton>
  );
}

function Drills({ place, drill_age_ms, drill_passed }: Backups) {
  return (
    <Card title="Restore drills">
      <div class="stack">
        {drill_age_ms === undefined ? (
          <Notice tone="warn" title="No drill has been reported yet" />
        ) : (
          <Notice
            tone={drill_passed ? "good" : "bad"}
            title={`The last drill ${drill_passed ? "passed" : "failed"} ${duration(drill_age_ms)} ago`}
          >
            {!drill_passed && <p>Its report names the step. Treat the snapshots as lost until a drill passes.</p>}
          </Notice>
        )}
        <p class="muted">
          A drill restores the snapshots into a temporary cluster, which proves that they work. Run it on a machine that can read
          them and the seal key.
        </p>
        <Command>{shell`holdfast drill --from ${place} --seal DIR --report-to-cluster`}</Command>
      </div>
    </Card>
  );
}

function SnapshotList(backups: Backups) {
  const { entries, place, bad, saved_age_ms, failing, restorable } = backups;
  const save = () => change("POST", "/snapshots").then(() => "Saved a snapshot.");
  const names = useQuery<{ names: { name: string; file: string }[] }>("/snapshots/names").data?.names ?? [];
  const namesOf = (file: string) => names.filter((named) => named.file === file).map(({ name }) => name);
  return (
    <>
      {failing && <Notice tone="bad" title="The last scheduled snapshot failed. The alerts give the cause." />}
      {bad.map((text) => (
        <Notice key={text} tone="bad" title="A snapshot failed verification">
          <p>{text}</p>
        </Notice>
      ))}
      {restorable?.problem && (
        <Notice tone="warn" title="Not everything can be restored">
          <p>{sentence(restorable.problem)}</p>
        </Notice>
      )}
      <Card title="Backups" actions={<ActionButton label="Save a snapshot now" kind="primary" run={save} />}>
        <Facts
          items={{
            Location: <code>{place}</code>,
            "Last snapshot": age(saved_age_ms),
            "Restorable up to":
              restorable &&
              (restorable.revision ? `record ${number(restorable.revision)} (${dateTime(restorable.stamp)})` : "nothing"),
          }}
        />
        <Table
          label="Snapshots"
          rows={entries.toReversed()}
          empty={
            <Empty icon="archive" title="No snapshots yet">
              Snapshots are encrypted and signed. Restoring one needs the seal key.
            </Empty>
          }
          columns={{
            File: ({ file }) => (
              <>
                <code>{file}</code>
                {namesOf(file).length > 0 && (
                  <small>
                    <Tags items={namesOf(file)} />
                  </small>
                )}
              </>
            ),
            Kind: ({ kind }) => <Badge>{kind}</Badge>,
            "State as of": ({ stamp_us }) => dateTime(stamp_us / 1000),
            "Audit record": ({ revision }) => number(revision),
            Size: (entry) => bytes(entry.bytes),
            Actions: ({ file, kind }) => kind === "full" && <NameButton file={file} name={namesOf(file)[0]} />,
          }}
        />
      </Card>
      <Drills {...backups} />
    </>
  );
}

const lacksLocation = (error: unknown): boolean => error instanceof ApiError && error.code === "no-backup-location";

function Contents() {
  const query = useQuery<Backups>("/snapshots");
  if (query.data?.place === "" || lacksLocation(query.error)) return <NoLocation />;
  return <Loaded query={query}>{(backups) => <SnapshotList {...backups} />}</Loaded>;
}

export function Snapshots() {
  return (
    <Page title="Snapshots" command="holdfast snapshot list">
      <Requires capability="cluster">
        <Contents />
      </Requires>
    </Page>
  );
}
