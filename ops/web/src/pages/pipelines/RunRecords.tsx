import { useEffect, useState } from "preact/hooks";
import { collect } from "../../api/client";
import type { AuditRecord, PipelineRun } from "../../api/types";
import { Card } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Table } from "../../components/Table";
import { Badge } from "../../components/Text";
import { dateTime } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { href, queryString } from "../../lib/router";
import { RecordButton } from "../audit/Records";

const PAGE_SIZE = 100;
const BATCH_SIZE = 500;
/** Heartbeats, and what a node asks for its own sake. `holdfast pipeline history get` omits them too. */
const HOUSEKEEPING = new Set(["token.renew", "door.catch-up"]);

/** One page, the oldest record first, and the record with which the next page starts. */
async function loadPage(accessor: string, from: string | number): Promise<{ records: AuditRecord[]; next?: number }> {
  const records: AuditRecord[] = [];
  for (let from_seq = from; ;) {
    const batch = await collect<AuditRecord>(
      `/audit/records${queryString({ accessor, from_seq, oldest_first: true, limit: BATCH_SIZE })}`,
    );
    records.push(...batch.filter(({ operation }) => !HOUSEKEEPING.has(operation)));
    const last = batch[BATCH_SIZE - 1];
    if (!last || records.length > PAGE_SIZE) return { records: records.slice(0, PAGE_SIZE), next: records[PAGE_SIZE]?.seq };
    from_seq = last.seq + 1;
  }
}

export function RunRecords({ run: { id, accessor }, from, pollMs }: { run: PipelineRun; from: string; pollMs: number }) {
  const [isPaused, setPaused] = useState(false);
  const query = useQuery(`${accessor} ${from}`, () => loadPage(accessor, from || id), isPaused ? 0 : pollMs);
  // A full page cannot change, and a repeated denial raises an alert.
  useEffect(() => setPaused(Boolean(query.error ?? query.data?.next)), [query.data, query.error]);
  const page = `pipelines/runs/${id}`;
  const actions = (
    <>
      {from && <a href={href(page)}>First records</a>}
      {query.data?.next && <a href={href(page, { from: query.data.next })}>Later records</a>}
    </>
  );
  return (
    <Card title="Reads, writes and uses" actions={actions}>
      <Loaded query={query}>
        {({ records }) => (
          <Table
            label="Audit records of the run"
            rows={records}
            rowKey={({ seq }) => seq}
            empty={<p class="muted">The audit log has no record of this run's token.</p>}
            columns={{
              Record: (record) => <RecordButton {...record} />,
              Time: ({ stamp }) => <time dateTime={stamp}>{dateTime(stamp)}</time>,
              Operation: ({ operation }) => <code>{operation}</code>,
              Subject: ({ subject, version }) => (version > 0 ? `${subject} v${version}` : subject),
              Outcome: ({ outcome }) => <Badge>{outcome}</Badge>,
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
