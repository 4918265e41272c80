import type { ComponentChildren } from "preact";
import { proxyHref, type CredentialProxy } from "../../api/proxies";
import { Table } from "../../components/Table";
import { Badge, Tags, Time } from "../../components/Text";
import { number } from "../../lib/format";

export function ProxyState({ paused, blocked }: CredentialProxy) {
  if (paused) return <Badge>paused</Badge>;
  return blocked ? <Badge tone="bad">blocked</Badge> : <Badge>active</Badge>;
}

export function ProxyTable({ proxies, empty }: { proxies: CredentialProxy[]; empty?: ComponentChildren }) {
  return (
    <Table
      label="List of proxies"
      rows={proxies}
      rowKey={({ name }) => name}
      empty={empty}
      columns={{
        Proxy: (proxy) => (
          <>
            <a href={proxyHref(proxy)}>{proxy.name}</a>
            <small class="muted">{proxy.url}</small>
          </>
        ),
        State: (proxy) => <ProxyState {...proxy} />,
        Secret: ({ secret, field }) => (
          <>
            <span class="path">{secret}</span>
            {field && <small class="muted">field {field}</small>}
          </>
        ),
        "Allowed requests": ({ allow }) => <Tags items={allow} />,
        Calls: ({ use_count }) => number(use_count),
        "Last used": ({ last_used_at }) => <Time at={last_used_at} />,
      }}
    />
  );
}
