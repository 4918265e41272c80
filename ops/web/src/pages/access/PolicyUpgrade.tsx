// Vault policies that an earlier release translated into rules. They keep those rules until an operator confirms the upgrade.
import { call, refresh } from "../../api/client";
import { DialogButton, FormDialog } from "../../components/Dialog";
import { Card, Notice } from "../../components/Layout";
import { Table } from "../../components/Table";
import { Badge, Command, Tags } from "../../components/Text";
import { count } from "../../lib/format";

interface Difference {
  /** Several, if only their combination changes. */
  policies: string[];
  gained: boolean;
  /** Whether it concerns only gRPC and REST. */
  native: boolean;
  path: string;
  capabilities: string[];
}

export interface Upgrade {
  policies: string[];
  differences: Difference[];
  notes: string[];
  problems: string[];
  truncated: boolean;
}

/** Each policy costs a read and a write, and a request has a deadline. */
const CONFIRMED_AT_ONCE = 50;

async function confirm(names: string[]): Promise<string> {
  let confirmed = 0;
  try {
    for (let start = 0; start < names.length; start += CONFIRMED_AT_ONCE) {
      const body = { policies: names.slice(start, start + CONFIRMED_AT_ONCE) };
      confirmed += (await call<{ confirmed: string[] }>("POST", "/policy-upgrade", { body })).confirmed.length;
    }
  } finally {
    // A request that fails may have confirmed some of its policies.
    refresh();
  }
  return `Confirmed ${count(confirmed, "policy", "policies")}.`;
}

function Differences({ differences, truncated }: Pick<Upgrade, "differences" | "truncated">) {
  return (
    <>
      <Table
        label="Permissions that change"
        rows={differences}
        empty={!truncated && <p class="muted">The comparison found no path whose permissions change.</p>}
        columns={{
          "Holders of": ({ policies }) => <strong>{policies.join(" + ")}</strong>,
          Change: ({ gained }) => <Badge tone={gained ? "warn" : "bad"}>{gained ? "gain" : "lose"}</Badge>,
          Capabilities: ({ capabilities }) => <Tags items={capabilities} />,
          Path: ({ path, native }) => (
            <>
              <code>{path}</code>
              <small class="muted">{native ? "gRPC and REST" : "Vault API"}</small>
            </>
          ),
        }}
      />
      {truncated && (
        <Notice tone="warn" title="This list is incomplete">
          <p>There are too many differences to list. More appear as you confirm policies.</p>
        </Notice>
      )}
    </>
  );
}

export function ConfirmDialog({ upgrade, names }: { upgrade: Upgrade; names: string[] }) {
  const differences = upgrade.differences.filter(({ policies }) => policies.some((name) => names.includes(name)));
  const subject = names.length === 1 ? names.join() : `${names.length} policies`;
  return (
    <FormDialog title={`Confirm the upgrade of ${subject}`} submit="Confirm" isDangerous onSubmit={() => confirm(names)}>
      <p>These changes apply at once, also to tokens that already exist. You cannot return to the translated rules.</p>
      <Differences differences={differences} truncated={upgrade.truncated} />
      <Notice tone="info" title="Also for every holder">
        {upgrade.notes.map((note) => (
          <p key={note}>{note}</p>
        ))}
      </Notice>
    </FormDialog>
  );
}

export function PolicyUpgrade({ upgrade }: { upgrade: Upgrade }) {
  const { policies, problems } = upgrade;
  const confirmAll = (
    <DialogButton label="Confirm all" kind="primary">
      <ConfirmDialog upgrade={upgrade} names={policies} />
    </DialogButton>
  );
  return (
    <>
      {problems.length > 0 && (
        <Notice tone="warn" title="Write these policies again through the Vault API">
          {problems.map((problem) => (
            <p key={problem}>{problem}</p>
          ))}
        </Notice>
      )}
      {policies.length > 0 && (
        <Card title={`${count(policies.length, "Vault policy", "Vault policies")} to confirm`} actions={confirmAll}>
          <div class="stack">
            <p class="muted">
              An earlier release translated Vault policies into rules, which still apply. Once you confirm a policy, its text is
              evaluated as Vault does.
            </p>
            <Differences {...upgrade} />
            <Command>holdfast policy check-upgrade</Command>
          </div>
        </Card>
      )}
    </>
  );
}
