import { Notice } from "../../components/Layout";
import { Table } from "../../components/Table";
import { Badge, type Tone } from "../../components/Text";
import { number } from "../../lib/format";

export interface Plan {
  items: { path: string; store: string; remote_name: string; action: string; note: string }[];
  counts: Record<string, number>;
  warnings: string[];
}

const TONES: Record<string, Tone> = { create: "good", update: "info", compare: "warn", fail: "bad" };

export function RoutePlan({ items, counts, warnings }: Plan) {
  const totals = Object.entries(counts).map(([action, amount]) => `${action}: ${number(amount)}`);
  return (
    <>
      <Notice
        tone={counts.fail || warnings.length > 0 ? "warn" : "info"}
        title={totals.join(", ") || "The route selects no secret yet"}
      >
        {counts.compare && <p>Secrets to compare exist on both sides. Equal values are adopted, and different ones are drift.</p>}
        {warnings.map((warning) => (
          <p key={warning}>{warning}</p>
        ))}
      </Notice>
      <Table
        label="Plan"
        rows={items}
        empty={null}
        columns={{
          Secret: ({ path }) => path,
          "In the store": ({ store, remote_name }) => `${store}: ${remote_name}`,
          Action: ({ action, note }) => (
            <>
              <Badge tone={TONES[action] ?? "plain"}>{action}</Badge>
              <small>{note}</small>
            </>
          ),
        }}
      />
    </>
  );
}
