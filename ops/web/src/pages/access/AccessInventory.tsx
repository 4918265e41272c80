// The question is in the URL, so an answer can be bookmarked and shared.
import { useViewer } from "../../api/session";
import { Field, formValues, type FormValues } from "../../components/Form";
import { Card } from "../../components/Layout";
import { Problem } from "../../components/Problem";
import { dateTime, localTime } from "../../lib/format";
import { useAction } from "../../lib/hooks";
import { href, navigate, queryString } from "../../lib/router";
import { AccessTable } from "./AccessTable";
import { ON_SECRETS } from "./RuleEditor";

const KINDS = [
  "",
  "user",
  "machine",
  "token",
  "session",
  "entity",
  "group",
  "issuer",
  "cert-role",
  "pipeline",
  "break-glass",
  "route",
  "proxy",
];
const NAMES = ["environment", "path", "capabilities", "kinds", "name", "at"] as const;
type Filters = Record<(typeof NAMES)[number], string>;

function ask(form: FormValues): void {
  const filters = Object.fromEntries(NAMES.map((name) => [name, form.text(name)])) as Filters;
  if (!filters.environment !== !filters.path) throw new Error("Give both an environment and a path, or neither.");
  navigate(
    href("access/inventory", {
      ...filters,
      capabilities: filters.path && filters.capabilities,
      at: filters.at && new Date(filters.at).toISOString(),
    }),
  );
}

export function AccessInventory({ query }: { query: URLSearchParams }) {
  const filters = Object.fromEntries(NAMES.map((name) => [name, query.get(name) ?? ""])) as Filters;
  const { environment, path, at } = filters;
  const [action, capability] = [useAction(), filters.capabilities || "read"];
  const environments = useViewer().environments.map(({ name }) => name);
  const what = path ? `the ${capability} permission for ${environment}:${path}` : "access";
  return (
    <>
      <form
        key={queryString(filters)}
        class="card search"
        role="search"
        onSubmit={(event) => {
          event.preventDefault();
          void action.run(() => ask(formValues(event.currentTarget)));
        }}
      >
        <Field
          label="Environment"
          name="environment"
          options={[...new Set(["", ...environments, environment])]}
          initial={environment}
        />
        <Field label="Path" name="path" initial={path} placeholder="any" />
        <Field label="Capability on path" name="capabilities" options={ON_SECRETS} initial={capability} />
        <Field label="As of" name="at" type="datetime-local" initial={localTime(at)} />
        <Field label="Kind" name="kinds" options={KINDS} initial={filters.kinds} />
        <Field label="Name" name="name" initial={filters.name} />
        <button class="primary">Show</button>
      </form>
      <Problem error={action.error} />
      <Card title={Date.parse(at) ? `Who had ${what} on ${dateTime(at)}` : `Who has ${what} now`}>
        <AccessTable filters={{ ...filters, capabilities: path ? capability : filters.capabilities }} />
      </Card>
    </>
  );
}
