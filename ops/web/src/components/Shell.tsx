// What surrounds every page: navigation, the account, and banners.
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { grant, refresh } from "../api/client";
import { logOut, reloadViewer, useViewer } from "../api/session";
import { nodeStatus, type NodeStatus } from "../api/status";
import { asError } from "../lib/hooks";
import { href, route } from "../lib/router";
import { DialogHost } from "./Dialog";
import { Icon, type IconName } from "./Icon";
import { Countdown } from "./Text";
import { toast } from "./Toast";

const NAVIGATION: [group: string, [label: string, page: string, icon: IconName][]][] = [
  [
    "",
    [
      ["Overview", "", "overview"],
      ["Secrets", "secrets", "key"],
      ["Compare", "compare", "columns"],
      ["Rotation", "rotation", "rotation"],
      ["Leases", "leases", "clock"],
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

export const NODE_PROBLEMS: Record<Exclude<NodeStatus, "ready">, [title: string, advice: string, command: string]> = {
  offline: [
    "This node does not answer",
    "Check your network, or open the address of another node. This page keeps trying.",
    "holdfast cluster status",
  ],
  "not-ready": [
    "This node is not ready",
    "It is starting, is drained, or cannot reach a quorum. This page keeps trying.",
    "holdfast cluster health",
  ],
  sealed: [
    "This node is sealed",
    "Its keys are not in memory, so it can serve nothing until an operator unseals it.",
    "holdfast operator unseal",
  ],
  uninitialized: [
    "This node is not initialized",
    "It has no keys yet. An operator must create a cluster or add the node to one.",
    "holdfast operator init",
  ],
};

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
      <img src="/ui/icon.svg" alt="" width={28} height={28} />
      Holdfast
    </span>
  );
}

function Sidebar() {
  const { segments } = route.use();
  const { token } = useViewer();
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
            {links.map(([label, page, icon]) => (
              <a key={page} href={href(page)} aria-current={page === (segments[0] ?? "") ? "page" : undefined}>
                <Icon name={icon} />
                {label}
              </a>
            ))}
          </div>
        ))}
      </nav>
      <div class="account">
        <span title={token.principal}>{token.principal}</span>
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

function Banners() {
  const [status, granted] = [nodeStatus.use(), grant.use()];
  const grantBefore = useRef(granted);
  useEffect(() => {
    if (granted !== grantBefore.current) reloadViewer().then(refresh, refresh);
    grantBefore.current = granted;
    if (!granted) return;
    const timer = setTimeout(() => grant.set(null), Date.parse(granted.endsAt) - Date.now());
    return () => clearTimeout(timer);
  }, [granted]);
  const problem = status && status !== "ready" && NODE_PROBLEMS[status];
  return (
    <>
      {problem && (
        <p class="banner warn" role="alert">
          <strong>{problem[0]}.</strong> {problem[1]}
        </p>
      )}
      {granted && (
        <p class="banner bad">
          <a href={href(`approvals/break-glass/${granted.id}`)}>Break-glass access</a>
          <span>
            is in use in this tab for <Countdown until={granted.endsAt} /> more. Everything you do will be reviewed.
          </span>
          <button type="button" onClick={() => grant.set(null)}>
            Back to my own access
          </button>
        </p>
      )}
    </>
  );
}

export function Shell({ children }: { children: ComponentChildren }) {
  return (
    <div class="shell">
      <Sidebar />
      <main>
        <Banners />
        {children}
        <DialogHost />
      </main>
    </div>
  );
}
