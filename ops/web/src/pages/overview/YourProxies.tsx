import type { Viewer } from "../../api/permissions";
import { visibleProxies, proxyHref, runCommand, type CredentialProxy } from "../../api/proxies";
import { useViewer } from "../../api/session";
import { Card } from "../../components/Layout";
import { Command, EnvironmentBadge } from "../../components/Text";
import { useQuery } from "../../lib/hooks";
import { ProxyState } from "../proxies/ProxyTable";

const PROXIES_SHOWN = 5;

async function loadUsable(viewer: Viewer): Promise<CredentialProxy[]> {
  // A rule with all other capabilities implies `use`, and such a rule has `governance`.
  const environments = viewer.environments.filter(({ name }) => viewer.may("use", name) || viewer.may("governance", name));
  const lists = await Promise.all(environments.map(({ name }) => visibleProxies(viewer, name)));
  return lists.flat().filter(({ caller_can_use }) => caller_can_use);
}

export function YourProxies() {
  const viewer = useViewer();
  const proxies = useQuery("proxies", () => loadUsable(viewer)).data;
  if (!proxies?.length) return null;
  const more = proxies.length - PROXIES_SHOWN;
  return (
    <Card title="Your proxies" actions={<a href="#/proxies">{more > 0 ? `${more} more` : "Open all proxies"}</a>}>
      <ul class="rows setup">
        {proxies.slice(0, PROXIES_SHOWN).map((proxy) => (
          <li key={proxyHref(proxy)}>
            <div>
              <a href={proxyHref(proxy)} aria-label={`${proxy.name} in ${proxy.environment}`}>
                {proxy.name}
              </a>{" "}
              <EnvironmentBadge name={proxy.environment} /> {(proxy.paused || proxy.blocked) && <ProxyState {...proxy} />}
              <Command>{runCommand(proxy)}</Command>
            </div>
          </li>
        ))}
      </ul>
      <p class="muted">A program that you start this way uses the key without seeing it.</p>
    </Card>
  );
}
