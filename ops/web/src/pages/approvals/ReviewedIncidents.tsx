import { getAsSelf } from "../../api/client";
import { acknowledgeIncident, incidentOf } from "../../api/incident-alerts";
import type { Alert } from "../../api/alerts";
import type { BreakGlassRequest } from "../../api/types";
import { ActionButton } from "../../components/Dialog";
import { Person } from "../../components/Person";
import { count } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";

/** Offers to clear the alerts of incidents whose reviewer could not, or reviewed them on the command line. */
export function ReviewedIncidents({ alerts }: { alerts: Alert[] }) {
  const ids = alerts.flatMap((alert) => (alert.acknowledged_by ? [] : (incidentOf(alert) ?? [])));
  const query = useQuery<{ requests: BreakGlassRequest[] }>(ids.length > 0 ? "/break-glass/requests" : null, getAsSelf);
  const reviewed = query.data?.requests.filter(({ id, state }) => state === "reviewed" && ids.includes(id)) ?? [];
  return (
    <>
      {reviewed.map(({ id, reviewed_by, display_names }) => (
        <div key={id} class="notice info">
          <p>
            <Person principal={reviewed_by} names={display_names} /> has reviewed{" "}
            <a href={href(`approvals/break-glass/${id}`)}>incident {id}</a>.
          </p>
          <ActionButton
            label={`Acknowledge its ${count(ids.filter((other) => other === id).length, "alert")}`}
            run={async () => `Acknowledged ${count(await acknowledgeIncident(id), "alert")}.`}
          />
        </div>
      ))}
    </>
  );
}
