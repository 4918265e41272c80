import { api, call, refresh } from "../../api/client";
import { useViewer } from "../../api/session";
import { warn } from "../../api/warnings";
import { CoverageNotice, type Coverage } from "../../components/Coverage";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Checkboxes, Field } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Person } from "../../components/Person";
import { Loaded, Requires } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, EnvironmentBadge, Message } from "../../components/Text";
import { count } from "../../lib/format";
import { asError, useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { PosturePage } from "./PosturePage";

export interface ExposedValue {
  environment: string;
  path: string;
  version: number;
  cause: string;
  detail: string;
  state: string;
  /** Whether Holdfast recorded the revocation of the old value in the rotation target. */
  revoked: boolean;
  manual_reason: string;
  signed_off_by: string;
  sign_off_reason: string;
}

export interface ExposureList {
  exposures: ExposedValue[];
  coverage?: Coverage;
}

export const placeOf = ({ environment, path }: ExposedValue): string => `${environment}:${path}`;
export const keyOf = (entry: ExposedValue): string => `${placeOf(entry)} ${entry.cause}`;
export const mayStillWork = ({ state, revoked }: ExposedValue): boolean => !revoked && ["replaced", "deleted"].includes(state);

const signOff = ({ environment, path, version, cause }: ExposedValue, reason: string) =>
  call("POST", api`/environments/${environment}/exposures/sign-off/${path}`, { body: { version, causes: [cause], reason } });

function ReasonField() {
  return <Field label="Reason" name="reason" hint="It is recorded in the audit log with your name." required />;
}

function SignOff(entry: ExposedValue) {
  const { environment, path, state } = entry;
  if (!useViewer().may("governance", environment) || !path || !["open", "rotating"].includes(state)) return null;
  return (
    <DialogButton label="Sign off" about={placeOf(entry)}>
      <FormDialog
        title={`Sign off the exposed value of ${path}?`}
        submit="Sign off"
        onSubmit={async (form) => {
          await signOff(entry, form.text("reason"));
          refresh();
          return `Signed off ${placeOf(entry)}.`;
        }}
      >
        <p>You accept that it may still work in {environment}. Copies in other secrets stay open.</p>
        <ReasonField />
      </FormDialog>
    </DialogButton>
  );
}

async function signOffEach(entries: ExposedValue[], reason: string): Promise<string> {
  if (entries.length === 0) throw new Error("Choose at least one value.");
  const failures: string[] = [];
  for (const entry of entries)
    await signOff(entry, reason).catch((error: unknown) =>
      failures.push(`${placeOf(entry)} was not signed off: ${asError(error).message}`),
    );
  warn("sign-off", failures);
  refresh();
  return `Signed off ${entries.length - failures.length} of ${count(entries.length, "value")}.`;
}

function BulkSignOff({ exposures }: ExposureList) {
  const { may } = useViewer();
  const open = exposures.filter(({ state, environment, path }) => state === "open" && path && may("governance", environment));
  if (open.length < 2) return null;
  const keys = open.map(keyOf);
  return (
    <div class="actions">
      <DialogButton label="Sign off several">
        <FormDialog
          title="Sign off these exposed values?"
          submit="Sign off"
          onSubmit={(form) =>
            signOffEach(
              open.filter((entry) => form.all("entries").includes(keyOf(entry))),
              form.text("reason"),
            )
          }
        >
          <p>You accept that the chosen values may still work.</p>
          <Checkboxes label="Open values" name="entries" options={keys} initial={keys} />
          <ReasonField />
        </FormDialog>
      </DialogButton>
    </div>
  );
}

function Detail(entry: ExposedValue) {
  const { detail, state, manual_reason, signed_off_by, sign_off_reason } = entry;
  return (
    <>
      {detail}
      <small class="muted">
        {state === "signed-off" && (
          <>
            Signed off by <Person principal={signed_off_by} />: {sign_off_reason}
          </>
        )}
        {state === "open" && manual_reason && <Message text={`Replace it by hand: ${manual_reason}.`} />}
        {mayStillWork(entry) && "Holdfast did not see the old value revoked."}
      </small>
    </>
  );
}

export function ExposureTable({ exposures, coverage }: ExposureList) {
  return (
    <>
      <Table
        label="List of exposed values"
        rows={exposures}
        rowKey={keyOf}
        empty={<Empty icon="eye" title="No value in use was found" />}
        columns={{
          Secret: ({ environment, path }) =>
            path ? <a href={href(`secrets/${environment}/${path}`)}>{path}</a> : "removed secrets",
          Environment: ({ environment }) => <EnvironmentBadge name={environment} />,
          State: ({ state, revoked }) => (revoked ? <Badge tone="good">revoked</Badge> : <Badge>{state}</Badge>),
          Detail: (entry) => <Detail {...entry} />,
          Actions: (entry) => <SignOff {...entry} />,
        }}
      />
      <BulkSignOff exposures={exposures} />
      <CoverageNotice coverage={coverage} />
    </>
  );
}

function AllExposures() {
  return <Loaded query={useQuery<ExposureList>("/exposures")}>{(list) => <ExposureTable {...list} />}</Loaded>;
}

export function Exposures() {
  return (
    <PosturePage tab="exposures" command="holdfast exposure list">
      <Card title="Exposed values in use">
        <Requires capability="audit">
          <AllExposures />
        </Requires>
      </Card>
    </PosturePage>
  );
}
