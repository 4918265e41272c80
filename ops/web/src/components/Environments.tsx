import { useViewer } from "../api/session";
import { isProduction } from "../lib/format";
import { href } from "../lib/router";

/** The environment that the route names, or else the first one that the user may list. */
export function useEnvironment(named: string | undefined): string {
  const { environments, may } = useViewer();
  return named ?? (environments.find(({ name }) => may("list", name)) ?? environments[0])?.name ?? "development";
}

export function EnvironmentSwitch({ page, current }: { page: string; current: string }) {
  return (
    <nav class="choice" aria-label="Environment">
      {useViewer().environments.map(({ name }) => (
        <a
          key={name}
          href={href(`${page}/${name}`)}
          class={isProduction(name) ? "is-production" : ""}
          aria-current={name === current ? "page" : undefined}
        >
          {name}
        </a>
      ))}
    </nav>
  );
}
