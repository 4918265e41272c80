// Asks the cluster's policy engine about each user, machine and issued token. Each test is an audit record.
import { call, get } from "../../api/client";
import { list } from "../../api/identity";
import type { Viewer } from "../../api/permissions";
import { useViewer } from "../../api/session";
import type { Grants, Judgement, Machine, Token, User } from "../../api/types";
import { Card } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge } from "../../components/Text";
import { count } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { Reason } from "../access/PolicyTest";

interface Candidate {
  name: string;
  kind: string;
  /** Whom the policy test is about. */
  whom: object;
}

const TESTS_MAX = 60;

async function candidates({ may }: Viewer, environment: string): Promise<Candidate[]> {
  const found: Candidate[] = [{ name: "you", kind: "this session", whom: {} }];
  if (!may("policies")) return found;
  const entities = may("identities") ? (await list("entities")).items : [];
  const entityOf = new Map(
    entities.flatMap((entity) =>
      entity.aliases.flatMap(({ principals }) => principals.map((principal) => [principal, entity] as const)),
    ),
  );
  const add = (name: string, kind: string, { policies: own, roles, environments }: Grants, mfa: boolean) => {
    const entity = entityOf.get(kind === "machine" ? `machine/${name}` : name);
    if (entity?.disabled) return;
    const policies = [...new Set([...own, ...(entity?.effective_policies ?? [])])];
    const isValidHere = environments.length === 0 || environments.includes(environment);
    if (isValidHere && policies.length + roles.length > 0) found.push({ name, kind, whom: { policies, roles, mfa } });
  };
  if (may("identities")) {
    for (const user of (await get<{ users: User[] }>("/users")).users)
      if (!user.disabled) add(user.name, "user", user.grants, user.has_totp);
    for (const machine of (await get<{ machines: Machine[] }>("/machines")).machines)
      add(machine.name, "machine", machine.grants, false);
  }
  const tokens = may("tokens") ? (await get<{ tokens: Token[] }>("/tokens")).tokens : [];
  for (const { principal, accessor, login } of tokens) {
    if (login !== "password" && login !== "machine")
      found.push({ name: principal, kind: `token ${accessor.slice(0, 8)}`, whom: { accessor } });
  }
  return found;
}

async function load(viewer: Viewer, environment: string, path: string) {
  const [all, verdicts] = [await candidates(viewer, environment), new Map<string, Judgement | undefined>()];
  const rows: (Candidate & Judgement)[] = [];
  for (const candidate of all) {
    const key = JSON.stringify(candidate.whom);
    if (!verdicts.has(key) && verdicts.size < TESTS_MAX) {
      const body = { ...candidate.whom, capability: "read", environment, path };
      verdicts.set(key, (await call<{ judgements: Judgement[] }>("POST", "/policy-tests", { body })).judgements[0]);
    }
    const verdict = verdicts.get(key);
    if (verdict) rows.push({ ...candidate, ...verdict });
  }
  return { rows: rows.toSorted((a, b) => Number(b.allowed) - Number(a.allowed)), untested: all.length - rows.length };
}

export function WhoMayRead({ environment, path }: { environment: string; path: string }) {
  const viewer = useViewer();
  const query = useQuery(path, () => load(viewer, environment, path));
  return (
    <Card title="Who may read it, and why">
      <Loaded query={query}>
        {({ rows, untested }) => (
          <>
            <Table
              label="Permissions"
              rows={rows}
              empty={null}
              columns={{
                Principal: ({ name }) => <strong>{name}</strong>,
                Kind: ({ kind }) => kind,
                Read: ({ allowed }) => <Badge tone={allowed ? "good" : "plain"}>{allowed ? "allowed" : "denied"}</Badge>,
                Why: (row) => <Reason judgement={row} />,
              }}
            />
            <p class="muted footnote">
              {untested > 0 && <strong>{count(untested, "more was", "more were")} not tested. </strong>}
              This covers the identities that you may list, as of now. It leaves out rules that depend on an address and external
              logins that hold no token.
            </p>
          </>
        )}
      </Loaded>
    </Card>
  );
}
