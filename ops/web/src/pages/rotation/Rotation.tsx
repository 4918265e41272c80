import { api, get } from "../../api/client";
import { useViewer } from "../../api/session";
import type { RotationStatus } from "../../api/types";
import { DialogButton } from "../../components/Dialog";
import { EnvironmentSwitch, useEnvironment } from "../../components/Environments";
import { Card, Empty, Notice, Page } from "../../components/Layout";
import { Loaded, Requires } from "../../components/Problem";
import { shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { Calendar } from "./Calendar";
import { Connections } from "./Connections";
import { RotationTable } from "./RotationTable";
import { ScheduleDialog, Schedules } from "./Schedules";

const dueMs = ({ due_at }: { due_at?: string }) => (due_at ? Date.parse(due_at) : Number.MAX_SAFE_INTEGER);

function Upcoming({ environment }: { environment: string }) {
  const status = useQuery<RotationStatus>(api`/environments/${environment}/rotations`, get, 15_000);
  const empty = (
    <Empty
      icon="rotation"
      title="No secret here is rotated"
      command={shell`holdfast rotate schedule create db/ -e ${environment} --every monthly`}
    >
      Add a schedule, and Holdfast replaces values before they get old.
    </Empty>
  );
  return (
    <Loaded query={status}>
      {({ rotations, next_cursor }) => (
        <>
          {next_cursor && (
            <Notice
              tone="warn"
              title={`Only the first ${rotations.length} secrets are shown. holdfast rotate status lists all.`}
            />
          )}
          {rotations.length > 0 && <Calendar rotations={rotations} />}
          <Card title="Next rotations">
            <RotationTable rotations={rotations.toSorted((a, b) => dueMs(a) - dueMs(b))} empty={empty} />
          </Card>
        </>
      )}
    </Loaded>
  );
}

export function RotationPage({ named }: { named?: string }) {
  const environment = useEnvironment(named);
  const mayGovern = useViewer().may("governance", environment);
  const add = (
    <DialogButton label="Add schedule" icon="plus" kind="primary">
      <ScheduleDialog environment={environment} />
    </DialogButton>
  );
  return (
    <Page
      title="Rotation"
      environment={environment}
      actions={mayGovern && add}
      command={shell`holdfast rotate status -e ${environment}`}
    >
      <EnvironmentSwitch page="rotation" current={environment} />
      <Requires capability="list" environment={environment}>
        <Upcoming environment={environment} />
      </Requires>
      {mayGovern && <Schedules environment={environment} />}
      {mayGovern && <Connections environment={environment} />}
    </Page>
  );
}
