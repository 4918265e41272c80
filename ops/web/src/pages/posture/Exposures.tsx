import { api, change } from "../../api/client";
import { useViewer } from "../../api/session";
import { CoverageNotice, type Coverage } from "../../components/Coverage";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Field } from "../../components/Form";
import { Card, Empty } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge, EnvironmentBadge, Message } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { PosturePage } from "./PosturePage";

export interface ExposedValue {
  environment: string;
  path: string;
  version: number;
  cause: string;
  detail: string;
  state: string;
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

function SignOff(entry: ExposedValue) {
  const { environment, path, version, cause, state } = entry;
  if (!useViewer().may("governance", environment) || state !== "open") return null;
  return (
    <DialogButton label="Sign off" about={placeOf(entry)}>
      <FormDialog
        title={`Keep the exposed value of ${path}?`}
        submit="Sign off"
        onSubmit={(form) =>
          change("POST", api`/environments/${environment}/exposures/sign-off/${path}`, {
            version,
            causes: [cause],
            reason: form.text("reason"),
          }).then(() => `Signed off ${placeOf(entry)}.`)
        }
      >
        <p>It stays in use in {environment}. Copies in other secrets stay open.</p>
        <Field label="Reason" name="reason" hint="It is recorded in the audit log with your name." required />
      </FormDialog>
    </DialogButton>
  );
}

function Detail({ detail, state, manual_reason, signed_off_by, sign_off_reason }: ExposedValue) {
  return (
    <>
      {detail}
      <small class="muted">
        {state === "signed-off" && `Signed off by ${signed_off_by}: ${sign_off_reason}`}
        {state === "open" && manual_reason && <Message text={`Replace it by hand: ${manual_reason}.`} />}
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
          Secret: ({ environment, path }) => <a href={href(`secrets/${environment}/${path}`)}>{path}</a>,
          Environment: ({ environment }) => <EnvironmentBadge name={environment} />,
          State: ({ state }) => <Badge>{state}</Badge>,
          Detail: (entry) => <Detail {...entry} />,
          Actions: (entry) => <SignOff {...entry} />,
        }}
      />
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
