import { request } from "../../api/client";
import { Icon } from "../../components/Icon";
import { Card } from "../../components/Layout";
import { Problem } from "../../components/Problem";
import { Table } from "../../components/Table";
import { REVEAL_MS, useAction, useRevealed } from "../../lib/hooks";
import { parseExact } from "../../lib/json";
import type { Value } from "../../lib/values";
import { Revealed } from "../secret/ValueCard";

interface Values {
  items: { path: string; current?: Value; proposed?: Value }[];
}

const cell = (path: string, value?: Value) =>
  value === undefined ? (
    <span class="muted">none</span>
  ) : (
    <div class="stack tight">
      <Revealed value={value} name={path} />
    </div>
  );

/** The values of a change request are requested only by a click, and are dropped again. */
export function ChangeValues({ url }: { url: string }) {
  const [value, setValue] = useRevealed<Values>();
  const action = useAction();
  async function read() {
    const response = await request("POST", `/api/v1${url}/reveal`, { body: {} });
    return parseExact(await response.text()) as Values;
  }
  const actions = (
    <button
      type="button"
      aria-busy={action.isBusy}
      onClick={() => action.run(async () => setValue(value === undefined ? await read() : undefined))}
    >
      <Icon name="eye" />
      {value === undefined ? "Reveal" : "Hide"}
    </button>
  );
  return (
    <Card title="Values" actions={actions}>
      <Problem error={action.error} />
      <Table
        label="Current and proposed values"
        rows={value?.items ?? []}
        empty={
          <p class="muted">Revealing is recorded in the audit log. They are hidden again after {REVEAL_MS / 1000} seconds.</p>
        }
        columns={{
          Secret: ({ path }) => <span class="path">{path}</span>,
          Current: ({ path, current }) => cell(path, current),
          Proposed: ({ path, proposed }) => cell(path, proposed),
        }}
      />
    </Card>
  );
}
