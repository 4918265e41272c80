// Each step of a break-glass incident raises an alert of its own. Once the incident is reviewed, they are acknowledged together.
import { api, call, getAsSelf, refresh } from "./client";
import type { Alert } from "./alerts";

/** The id of the break-glass request that an alert is about. Such alerts have the subject `break-glass ID STEP`. */
export function incidentOf({ kind, subject }: Alert): number | undefined {
  const id = kind.startsWith("break-glass") ? /^break-glass (\d+) /.exec(subject)?.[1] : undefined;
  return id === undefined ? undefined : Number(id);
}

/** Returns how many it acknowledged. It needs the capability `alerts`. */
export async function acknowledgeIncident(id: number): Promise<number> {
  const { alerts } = await getAsSelf<{ alerts: Alert[] }>("/alerts?limit=1000&open_only=true");
  const own = alerts.filter((alert) => incidentOf(alert) === id);
  try {
    for (const alert of own) await call("POST", api`/alerts/${alert.id}/acknowledge`, { body: {}, asSelf: true });
  } finally {
    refresh();
  }
  return own.length;
}
