import { visibleProxies } from "../../api/proxies";
import { useViewer } from "../../api/session";
import { Card } from "../../components/Layout";
import { useQuery } from "../../lib/hooks";
import type { Place } from "../secret/SecretDialogs";
import { ProxyTable } from "./ProxyTable";

/** The proxies that send a secret, if the user may see any. */
export function SecretProxies({ environment, path }: Place) {
  const viewer = useViewer();
  const proxies = useQuery(environment, () => visibleProxies(viewer, environment)).data?.filter(({ secret }) => secret === path);
  if (!proxies?.length) return null;
  return (
    <Card title="Proxies">
      <p class="muted">Their callers use this secret without seeing it. A new version applies to the next call.</p>
      <ProxyTable proxies={proxies} />
    </Card>
  );
}
