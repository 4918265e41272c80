import { api, get } from "../../api/client";
import { useViewer } from "../../api/session";
import type { RotationStatus } from "../../api/types";
import { DialogButton } from "../../components/Dialog";
import { Card, Empty } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { useQuery } from "../../lib/hooks";
import { RotateDialog, RotationTable } from "./RotationTable";
import { ScheduleDialog } from "./Schedules";

export function SecretRotation({ environment, path }: { environment: string; path: string }) {
  const status = useQuery<RotationStatus>(api`/environments/${environment}/rotations?folder=${path}`, get, 10_000);
  const { may } = useViewer();
  const empty = (
    <Empty icon="rotation" title="This secret has no rotation schedule">
      With a schedule, Holdfast generates new values and keeps the old one valid until its readers have moved on. A value that it
      generated can also be rotated without one.
      {may("governance", environment, path) && (
        <DialogButton label="Add schedule" icon="plus">
          <ScheduleDialog environment={environment} target={path} />
        </DialogButton>
      )}
      {may("update", environment, path) && (
        <DialogButton label="Rotate now" about={path}>
          <RotateDialog environment={environment} path={path} />
        </DialogButton>
      )}
    </Empty>
  );
  return (
    <Card title="Rotation">
      <Loaded query={status}>
        {({ rotations }) => <RotationTable rotations={rotations.filter((rotation) => rotation.path === path)} empty={empty} />}
      </Loaded>
    </Card>
  );
}
