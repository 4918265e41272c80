// What surrounds every page: navigation, the account, and banners.
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { loadInbox, waitingCount } from "../api/approvals";
import { list, namesOf } from "../api/identity";
import { listPeople, mayListPeople, namesOfPeople } from "../api/people";
import type { Viewer } from "../api/permissions";
import { maySeeProxies } from "../api/proxies";
import { logOut, useViewer } from "../api/session";
import { asError, useQuery } from "../lib/hooks";
import { isNameMissing, knownNames, learnNames } from "../lib/names";
import { href, route } from "../lib/router";
import { useOwnDrafts } from "../pages/secrets/drafts";
import { Banners } from "./Banners";
import { DialogHost } from "./Dialog";
import { EditConfirmation } from "./EditReport";
import { Icon, type IconName } from "./Icon";
import { Person } from "./Person";
import { toast } from "./Toast";

const NAVIGATION: [group: string, [label: string, page: string, icon: IconName][]][] = [
  [
    "",
    [
      ["Overview", "", "overview"],
      ["Secrets", "secrets", "key"],
      ["Rotation", "rotation", "rotation"],
      ["Leases", "leases", "clock"],
      ["Proxies", "proxies", "send"],
      ["Stores", "stores", "cloud"],
      ["Pipelines", "pipelines", "play"],
    ],
  ],
  [
    "Govern",
    [
      ["Approvals", "approvals", "approvals"],
      ["Access", "access", "access"],
      ["Audit log", "audit", "audit"],
      ["Alerts", "alerts", "bell"],
      ["Protection", "protection", "radar"],
      ["Posture", "posture", "gauge"],
    ],
  ],
  [
    "Operate",
    [
      ["Cluster", "cluster", "cluster"],
      ["Snapshots", "snapshots", "archive"],
      ["API reference", "api", "code"],
    ],
  ],
];

/** Pages that show nothing without one of these capabilities in the system scope. */
const NEEDS: Record<string, string[]> = {
  pipelines: ["identities", "audit"],
  access: ["identities", "tokens", "policies", "audit"],
  audit: ["audit"],
  alerts: ["alerts"],
  protection: ["alerts", "governance"],
  snapshots: ["cluster"],
};

function isOffered(viewer: Viewer, page: string): boolean {
  const { may, environments } = viewer;
  if (page === "stores") return environments.some(({ name }) => may("governance", name));
  if (page === "proxies") return environments.some(({ name }) => maySeeProxies(viewer, name));
  return NEEDS[page]?.some((capability) => may(capability)) ?? true;
}

const THEME = "holdfast.theme";

export function applyTheme(): void {
  document.documentElement.dataset.theme = localStorage.getItem(THEME) ?? "";
}

function toggleTheme(): void {
  const isDark = (localStorage.getItem(THEME) ?? (matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "")) === "dark";
  localStorage.setItem(THEME, isDark ? "light" : "dark");
  applyTheme();
}

export function Brand() {
  return (
    <span class="brand">
      <img src="icon.svg" alt="" width={28} height={28} />
      Holdfast
    </span>
  );
}

/** Counts what the user can approve. Every request is an audit record, so it loads again for another section instead of polling. */
function ApprovalCount() {
  useQuery("inbox", loadInbox);
  const waiting = waitingCount.use();
  return waiting > 0 ? (
    <span class="badge warn" title="Waiting for you">
      {waiting}
    </span>
  ) : null;
}

function DraftCount() {
  const unsaved = useOwnDrafts();
  return unsaved > 0 ? (
    <span class="badge warn" title="Unsaved changes">
      {unsaved} <span class="hidden">unsaved</span>
    </span>
  ) : null;
}

/** Looks up missing names once, if the user may. The next user of this tab gets none of them. */
function useDirectory(): void {
  const viewer = useViewer();
  const { token, may, mayUse } = viewer;
  const listsEntities = may("identities") && mayUse("identities", "entity/");
  const isWanted = isNameMissing.use() && (listsEntities || mayListPeople(viewer));
  useEffect(() => {
    learnNames({ [token.principal]: token.display_name });
    return () => knownNames.set({});
  }, []);
  useEffect(() => {
    if (!isWanted) return;
    const names = listsEntities
      ? list("entities").then(({ items }) => namesOf(items))
      : listPeople().then(({ items }) => namesOfPeople(items));
    // Without the names, pages show principals.
    names.then(learnNames, () => undefined);
  }, [isWanted]);
}

function Sidebar() {
  const { segments } = route.use();
  const viewer = useViewer();
  const { token } = viewer;
  const section = segments[0] === "compare" ? "secrets" : (segments[0] ?? "");
  const [isOpen, setOpen] = useState(false);
  useEffect(() => setOpen(false), [segments]);
  return (
    <header class={`sidebar ${isOpen ? "open" : ""}`}>
      <button type="button" class="skip" onClick={() => document.querySelector("h1")?.focus()}>
        Skip to the content
      </button>
      <div class="sidebar-top">
        <Brand />
        <button type="button" class="quiet menu" aria-label="Menu" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          <Icon name="menu" />
        </button>
      </div>
      <nav aria-label="Main">
        {NAVIGATION.map(([group, links]) => (
          <div key={group}>
            {group && <p>{group}</p>}
            {links
              .filter(([, page]) => isOffered(viewer, page))
              .map(([label, page, icon]) => (
                <a key={page} href={href(page)} aria-current={page === section ? "page" : undefined}>
                  <Icon name={icon} />
                  {label}
                  {page === "secrets" && <DraftCount />}
                  {page === "approvals" && <ApprovalCount key={segments[0]} />}
                </a>
              ))}
          </div>
        ))}
      </nav>
      <div class="account">
        <a href="#/account" title="Your account" aria-label={`Account of ${token.display_name || token.principal}`}>
          <Person principal={token.principal} name={token.display_name} />
        </a>
        <button
          type="button"
          class="quiet"
          aria-label="Switch between light and dark"
          title="Light or dark"
          onClick={toggleTheme}
        >
          <Icon name="theme" />
        </button>
        <button
          type="button"
          class="quiet"
          aria-label="Log out"
          title="Log out"
          onClick={() => logOut().catch((error: unknown) => toast(`You are still logged in. ${asError(error).message}`))}
        >
          <Icon name="logout" />
        </button>
      </div>
    </header>
  );
}

export function Shell({ children }: { children: ComponentChildren }) {
  useDirectory();
  return (
    <div class="shell">
      <Sidebar />
      <main>
        <Banners />
        {children}
        <DialogHost />
        <EditConfirmation />
      </main>
    </div>
  );
}
