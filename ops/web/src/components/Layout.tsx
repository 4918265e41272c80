// The frame of a page and its blocks.
import type { ComponentChildren } from "preact";
import { useEffect, useId } from "preact/hooks";
import { VAULT_ENVIRONMENT } from "../api/permissions";
import { isProduction, number } from "../lib/format";
import { LastEdit } from "./EditReport";
import { Icon, type IconName } from "./Icon";
import { Command, type Tone } from "./Text";
import { Warnings } from "./Warnings";

interface PageProps {
  title: string;
  summary?: ComponentChildren;
  /** The equivalent on the command line. */
  command: string;
  /** The environment that the page acts on. */
  environment?: string;
  crumbs?: [label: string, href: string][];
  actions?: ComponentChildren;
  children: ComponentChildren;
}

export function Page({ title, summary, command, environment, crumbs, actions, children }: PageProps) {
  useEffect(() => void (document.title = [title, environment, "Holdfast"].filter(Boolean).join(" · ")), [title, environment]);
  return (
    <>
      <ProductionStrip environment={environment} />
      <div class="page">
        <header class="page-header">
          <div>
            {crumbs && (
              <nav class="crumbs" aria-label="Breadcrumb">
                {crumbs.map(([label, href]) => (
                  <a href={href} key={href}>
                    {label}
                  </a>
                ))}
              </nav>
            )}
            <h1 tabIndex={-1}>{title}</h1>
            {summary && <p class="muted">{summary}</p>}
          </div>
          <div class="actions">{actions}</div>
        </header>
        <Warnings />
        <LastEdit />
        {environment === VAULT_ENVIRONMENT && (
          <Notice tone="info" title="vault is an internal environment">
            <p>It stores the mounts, roles and settings of the Vault API. Change them with a Vault client.</p>
          </Notice>
        )}
        {children}
        <footer class="page-footer">
          <span class="muted">In a terminal</span>
          <Command>{command}</Command>
        </footer>
      </div>
    </>
  );
}

export function ProductionStrip({ environment = "" }: { environment?: string }) {
  if (!isProduction(environment)) return null;
  return (
    <p class="production-strip">
      <Icon name="warning" />
      <strong>{environment}</strong> Changes here affect live systems.
    </p>
  );
}

export function Card({ title, actions, children }: { title: string; actions?: ComponentChildren; children: ComponentChildren }) {
  const id = useId();
  return (
    <section class="card" aria-labelledby={id}>
      <header>
        <h2 id={id}>{title}</h2>
        <div class="actions">{actions}</div>
      </header>
      {children}
    </section>
  );
}

export function Tabs({ label, items, current }: { label: string; items: [name: string, href: string][]; current: string }) {
  return (
    <nav class="tabs" aria-label={label}>
      {items.map(([name, href]) => (
        <a key={name} href={href} aria-current={name.toLowerCase() === current ? "page" : undefined}>
          {name}
        </a>
      ))}
    </nav>
  );
}

export function Empty({
  icon,
  title,
  command,
  children,
}: {
  icon: IconName;
  title: string;
  command?: string;
  children?: ComponentChildren;
}) {
  return (
    <div class="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      {children && <p class="muted">{children}</p>}
      {command && <Command>{command}</Command>}
    </div>
  );
}

export function Notice({ tone, title, children }: { tone: Tone; title: string; children?: ComponentChildren }) {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      <strong>{title}</strong>
      {children}
    </div>
  );
}

/** A row of large numbers. */
export function Tiles({ items }: { items: Record<string, number> }) {
  return (
    <div class="tiles">
      {Object.entries(items).map(([name, amount]) => (
        <p class="tile" key={name}>
          <span>{name}</span>
          <strong>{number(amount)}</strong>
        </p>
      ))}
    </div>
  );
}

/** Pairs of a name and a value. Those without a value are left out. */
export function Facts({ items }: { items: Record<string, ComponentChildren> }) {
  const shown = Object.entries(items).filter(([, value]) => value);
  return (
    <dl class="facts">
      {shown.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
