import { api, get, getAsSelf } from "../../api/client";
import type { Viewer } from "../../api/permissions";
import { useViewer } from "../../api/session";
import type { Alert } from "../../api/alerts";
import type { ApprovalItem, BreakGlassRequest } from "../../api/types";
import { Card, Empty } from "../../components/Layout";
import { nameOf, WithNames, type Names } from "../../components/Person";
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

interface FindingGroup {
  kind: string;
  severity: string;
  count: number;
  subjects: string[];
  detail: string;
}

/** Of each source, so that a long one hides no other. */
const ITEMS_MAX = 7;

function shortened(items: Item[], page: string): Item[] {
  const more: Item = { label: page, tone: "plain", text: `and ${items.length - ITEMS_MAX} more`, href: href(page) };
  return items.length > ITEMS_MAX ? [...items.slice(0, ITEMS_MAX), more] : items;
}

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

/** Those that the user made or can approve have cards of their own. */
async function approvals(principal: string): Promise<Item[]> {
  const { items, display_names } = await getAsSelf<{ items: ApprovalItem[]; display_names: Names }>("/approvals");
  return items
    .filter(({ actionable, requester }) => !actionable && requester !== principal)
    .map((item) => ({
      label: "approval",
      tone: "info",
      text: `${nameOf(item.requester, display_names)}: ${item.summary}`,
      href: approvalHref(item),
    }));
}

/** Health has its own card. The other skipped kinds search the audit log or compare values, or are only notes. */
const SKIPPED_KINDS = ["health", "unused", "unused-token", "reused", "rule-violation", "no-rotation"];

async function findings(): Promise<Item[]> {
  const skipped = SKIPPED_KINDS.map((kind) => `&skipped_kinds=${kind}`).join("");
  const { groups } = await get<{ groups: FindingGroup[] }>(`/posture?limit=1${skipped}`);
  return groups
    .filter(({ severity }) => severity !== "note")
    .map(({ kind, severity, count: total, subjects, detail }) => ({
      label: kind,
      tone: severity === "critical" ? "bad" : "warn",
      text:
        subjects.join(", ") +
        (total === 1 ? `: ${detail}` : total > subjects.length ? ` and ${total - subjects.length} more` : ""),
      href: href("posture", { kinds: kind }),
    }));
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
async function load({ token, environments, may }: Viewer): Promise<Item[]> {
  const governed = environments.filter(({ name }) => may("governance", name));
  const sources = [
    grants(),
    ...(may("alerts") ? [measures().then((items) => shortened(items, "protection"))] : []),
    maintenance(),
    ...governed.map(({ name }) => routes(name).then((items) => shortened(items, "stores"))),
    ...(may("alerts") ? [alerts()] : []),
    approvals(token.principal).then((items) => shortened(items, "approvals")),
    findings().then((items) => shortened(items, "posture")),
  ];
  const unknown = (error: unknown): Item[] => [
    { label: "not checked", tone: "plain", text: asError(error).message, href: href("cluster") },
  ];
  const items = (await Promise.all(sources.map((source) => source.catch(unknown)))).flat();
  return [...items.filter(({ tone }) => tone === "bad"), ...items.filter(({ tone }) => tone !== "bad")];
}

/** With `hidesIfEmpty`, there is no card until something needs attention. */
export function Attention({ hidesIfEmpty }: { hidesIfEmpty: boolean }) {
  const viewer = useViewer();
  const query = useQuery("attention", () => load(viewer));
  if (hidesIfEmpty && !query.data?.length) return null;
  return (
    <Card title="Needs attention">
      <Loaded query={query}>
        {(items) =>
          items.length === 0 ? (
            <Empty icon="check" title="Nothing needs your attention">
              Exposed secrets, deadlines and open alerts appear here.
            </Empty>
          ) : (
            <ul class="rows">
              {items.map((item, index) => (
                <li key={index}>
                  <Badge tone={item.tone}>{item.label}</Badge>
                  <a href={item.href}>
                    <WithNames text={item.text} />
                  </a>
                </li>
              ))}
            </ul>
          )
        }
      </Loaded>
    </Card>
  );
}
