import type { AuditRecord } from "../../api/types";
import { CloseButton, closeDialog, Dialog, openDialog } from "../../components/Dialog";
import { Empty, Facts } from "../../components/Layout";
import { Person, WithNames } from "../../components/Person";
import { Table } from "../../components/Table";
import { Badge, EnvironmentBadge } from "../../components/Text";
import { dateTime } from "../../lib/format";
import { href } from "../../lib/router";

/** What the name of an operation does not tell. */
const EFFECTS: Record<string, string> = {
  "secret.use": "The actor used the secret through a proxy, and did not see it.",
  "secret.forward": "The actor chose where the secret is sent, which counts as seeing it.",
  "proxy.echo": "The server's response contained the key. It was masked before the caller got it.",
};

function RecordDialog(record: AuditRecord) {
  return (
    <Dialog title={`Audit record ${record.seq}`}>
      <Facts
        items={{
          Time: record.stamp,
          Actor: record.actor_name || record.actor,
          Principal: record.actor_name && record.actor,
          Source: record.source,
          Program: record.program,
          Operation: record.operation,
          Effect: record.outcome === "done" && EFFECTS[record.operation],
          Environment: record.environment,
          Subject: record.subject_name || record.subject,
          "Recorded subject": record.subject_name && record.subject,
          Version: record.version,
          Outcome: <Badge>{record.outcome}</Badge>,
          Reason: record.reason,
          "Error code": record.reason_code && <code>{record.reason_code}</code>,
          "Token accessor": record.accessor && <code>{record.accessor}</code>,
          "Request id": <code>{record.request_id}</code>,
        }}
      />
      {record.detail && <code class="value">{record.detail}</code>}
      <CloseButton>
        <a class="button primary" href={href("audit/proofs", { record: record.seq })} onClick={closeDialog}>
          Verify its proof
        </a>
      </CloseButton>
    </Dialog>
  );
}

/** A record's number, which opens its details. */
export function RecordButton(record: AuditRecord) {
  return (
    <button
      type="button"
      class="link"
      aria-label={`Show record ${record.seq}`}
      onClick={() => openDialog(<RecordDialog {...record} />)}
    >
      {record.seq}
    </button>
  );
}

export function Records({ records }: { records: AuditRecord[] }) {
  return (
    <Table
      label="Audit records"
      rows={records}
      rowKey={({ seq }) => seq}
      empty={
        <Empty icon="audit" title="No record matches">
          Filters match exactly. To cover a folder, end the subject with a slash.
        </Empty>
      }
      columns={{
        Record: (record) => <RecordButton {...record} />,
        Time: ({ stamp }) => <time dateTime={stamp}>{dateTime(stamp)}</time>,
        Actor: ({ actor, actor_name }) => <Person principal={actor} name={actor_name} />,
        Operation: ({ operation }) => <code>{operation}</code>,
        Subject: ({ environment, subject, subject_name, actor, actor_name }) => (
          <>
            <EnvironmentBadge name={environment} />{" "}
            {subject_name ? (
              <Person principal={subject} name={subject_name} />
            ) : environment ? (
              subject
            ) : (
              <WithNames text={(subject === actor && actor_name) || subject} />
            )}
          </>
        ),
        Outcome: ({ outcome }) => <Badge>{outcome}</Badge>,
      }}
    />
  );
}
