import { api, get, getAsSelf } from "../../api/client";
import type { Viewer } from "../../api/permissions";
import { useViewer } from "../../api/session";
import type { Alert, ApprovalItem, BreakGlassRequest, RotationStatus } from "../../api/types";
import { Card, Empty } from "../../components/Layout";
import { nameOf, type Names } from "../../components/Person";
import { Loaded } from "../../components/Problem";
import { Badge, toneOf, type Tone } from "../../components/Text";
import { count, dateTime } from "../../lib/format";
import { asError, useQuery } from "../../lib/hooks";
import { href } from "../../lib/router";
import { approvalHref } from "../approvals/Inbox";
import { describeMeasure, type Measure } from "../protection/Measures";
import type { RouteStatus } from "../stores/types";

interface Item {
  label: string;
  tone: Tone;
  text: string;
  href: string;
}

const ITEMS_MAX = 7;

async function grants(): Promise<Item[]> {
  const { requests } = await getAsSelf<{ requests: BreakGlassRequest[] }>("/break-glass/requests?open_only=true");
  return requests
    .filter(({ state }) => state === "active")
    .map(({ id, requester, reason, display_names }) => ({
      label: "break-glass",
      tone: "bad",
      text: `${nameOf(requester, display_names)} has emergency access: ${reason}`,
      href: href(`approvals/break-glass/${id}`),
    }));
}

async function approvals(): Promise<Item[]> {
  const { items, display_names } = await getAsSelf<{ items: ApprovalItem[]; display_names: Names }>("/approvals");
  return items.map((item) => ({
    label: "approval",
    tone: "info",
    text: `${nameOf(item.requester, display_names)}: ${item.summary}`,
    href: approvalHref(item),
  }));
}

async function rotations(environment: string): Promise<Item[]> {
  const status = await get<RotationStatus>(api`/environments/${environment}/rotations?within_ms=1`);
  const troubled = status.rotations.filter(({ state, is_late }) => is_late || state === "failed");
  const text = `${count(troubled.length, "rotation")} in ${environment} failed or overdue`;
  return troubled.length > 0 ? [{ label: "rotation", tone: "bad", text, href: href(`rotation/${environment}`) }] : [];
}

async function routes(environment: string): Promise<Item[]> {
  const status = await get<{ routes: RouteStatus[] }>(api`/environments/${environment}/route-status`);
  return status.routes
    .filter(({ state }) => ["down", "drift", "failed", "failed-over"].includes(state))
    .map(({ state, route }) => ({
      label: state,
      tone: toneOf(state),
      text: `The route ${route.name} in ${environment} is not in sync`,
      href: href(`stores/${environment}/${route.name}`),
    }));
}

async function measures(): Promise<Item[]> {
  const active = (await get<{ measures: Measure[] }>("/protection/measures")).measures;
  return active.map((measure) => ({
    label: "protection",
    tone: "bad",
    text: describeMeasure(measure),
    href: href("protection"),
  }));
}

async function maintenance(): Promise<Item[]> {
  const { windows } = await get<{ windows: { text: string; starts_at: string; ends_at: string }[] }>("/maintenance");
  return windows.map(({ text, starts_at, ends_at }) => ({
    label: "maintenance",
    tone: "info",
    text: `${text} (${dateTime(starts_at)} to ${dateTime(ends_at)})`,
    href: href("cluster"),
  }));
}

async function alerts(): Promise<Item[]> {
  const open = (await get<{ alerts: Alert[] }>("/alerts?open_only=true")).alerts.filter(({ severity }) => severity !== "note");
  const critical = open.filter(({ severity }) => severity === "critical").length;
  const text = `${count(open.length, "alert")} not acknowledged${critical > 0 ? `, ${critical} critical` : ""}`;
  return open.length > 0 ? [{ label: "alerts", tone: critical > 0 ? "bad" : "warn", text, href: href("alerts") }] : [];
}

/** A source that fails is listed, so that an empty list means that nothing needs attention. */
async function load({ environments, may }: Viewer): Promise<Item[]> {
  const listable = environments.filter(({ name }) => may("list", name));
  const governed = environments.filter(({ name }) => may("governance", name));
  const sources = [
    grants(),
    ...(may("alerts") ? [measures()] : []),
    maintenance(),
    ...listable.map(({ name }) => rotations(name)),
    ...governed.map(({ name }) => routes(name)),
    ...(may("alerts") ? [alerts()] : []),
    approvals(),
  ];
  const unknown = (error: unknown): Item[] => [
    { label: "not checked", tone: "plain", text: asError(error).message, href: href("cluster") },
  ];
  return (await Promise.all(sources.map((source) => source.catch(unknown)))).flat();
}

export function Attention() {
  const viewer = useViewer();
  const query = useQuery("attention", () => load(viewer));
  return (
    <Card title="Needs attention">
      <Loaded query={query}>
        {(items) =>
          items.length === 0 ? (
            <Empty icon="check" title="Nothing needs your attention">
              Approvals, failed rotations and open alerts appear here.
            </Empty>
          ) : (
            <ul class="rows">
              {items.slice(0, ITEMS_MAX).map((item, index) => (
                <li key={index}>
                  <Badge tone={item.tone}>{item.label}</Badge>
                  <a href={item.href}>{item.text}</a>
                </li>
              ))}
              {items.length > ITEMS_MAX && (
                <li>
                  <a href="#/approvals">and {items.length - ITEMS_MAX} more</a>
                </li>
              )}
            </ul>
          )
        }
      </Loaded>
    </Card>
  );
}
