import { useEffect, useState } from "preact/hooks";
import { change, collect, get } from "../../api/client";
import type { AuditRecord } from "../../api/types";
import { Field, formValues } from "../../components/Form";
import { Card, Facts, Notice } from "../../components/Layout";
import { Problem } from "../../components/Problem";
import { Badge } from "../../components/Text";
import { count, dateTime, number } from "../../lib/format";
import { asError, useAction } from "../../lib/hooks";
import { hex, sha256, utf8 } from "../../lib/proof/bytes";
import { verifyProof, type Proven } from "../../lib/proof/inclusion";
import { download } from "../../lib/values";

const KEY_FILE_BYTES_MAX = 1 << 20;

type Result = { seq: number; proof: string } & ({ failure: string } | (Proven & { operation: string; keys: string }));

/** The proof is about bytes. The search shows a record that the node has decoded, which must say the same. */
function checkSameRecord({ record }: Proven, shown: AuditRecord): void {
  const differs = [
    ...(["seq", "actor", "environment", "subject", "outcome", "version", "reason"] as const).filter(
      (name) => record[name] !== shown[name],
    ),
    ...(record.stampMs === Date.parse(shown.stamp) ? [] : ["time"]),
  ];
  if (differs.length > 0) throw new Error(`The signed record and the one in the search differ in: ${differs.join(", ")}.`);
}

async function prove(typed: string, ownKeys?: File): Promise<Result> {
  const digits = typed.replaceAll(/[#,\s]/g, "");
  if (!/^[1-9]\d{0,14}$/.test(digits)) throw new Error("Enter the number of a record, such as 42.");
  if (ownKeys && ownKeys.size > KEY_FILE_BYTES_MAX) throw new Error(`${ownKeys.name} is too large to be a key file.`);
  const seq = Number(digits);
  const { proofs } = await change<{ proofs: { text: string }[] }>("POST", "/audit/proofs", { records: [seq] });
  const proof = proofs[0]?.text ?? "";
  const [shown] = await collect<AuditRecord>(`/audit/records?from_seq=${seq}&to_seq=${seq}`);
  const keyFile = await (ownKeys?.text() ?? get<{ text: string }>("/audit/keys").then(({ text }) => text));
  try {
    const proven = await verifyProof(proof, keyFile);
    if (shown?.seq !== seq) throw new Error("The search does not return this record.");
    checkSameRecord(proven, shown);
    const keys = ownKeys?.name ?? `from this cluster, with the fingerprint ${hex(await sha256(utf8(keyFile)))}`;
    return { seq, proof, ...proven, operation: shown.operation, keys };
  } catch (error) {
    return { seq, proof, failure: asError(error).message };
  }
}

function Verdict(result: Result) {
  if ("failure" in result)
    return (
      <Notice tone="bad" title={`Record ${result.seq} could not be verified`}>
        <p>{result.failure}</p>
      </Notice>
    );
  const { record, checkpoint, hashes, operation, keys } = result;
  return (
    <>
      <Notice tone="good" title={`Record ${record.seq} is verified`}>
        <p>
          This browser hashed the record and {count(hashes, "tree node")} to the root of a checkpoint of {number(checkpoint.size)}{" "}
          records, and checked {count(checkpoint.signatures.length, "signature")} on it.
        </p>
        <p>Public keys: {keys}</p>
      </Notice>
      <Facts
        items={{
          Time: dateTime(record.stampMs),
          Actor: record.actor,
          Operation: `${operation} (signed as number ${record.operationNumber})`,
          Environment: record.environment,
          Subject: record.subject,
          Version: record.version,
          Outcome: <Badge>{record.outcome}</Badge>,
        }}
      />
    </>
  );
}

/** Verifies `record` at once, if there is one. */
export function ProofForm({ record }: { record: string }) {
  const [result, setResult] = useState<Result | undefined>(undefined);
  const action = useAction();
  const verify = (typed: string, ownKeys?: File) =>
    action.run(async () => {
      setResult(undefined);
      setResult(await prove(typed, ownKeys));
    });
  useEffect(() => void (record && verify(record)), []);
  const save = result && (
    <button type="button" onClick={() => download(`record-${result.seq}.tlog-proof`, result.proof)}>
      Download the proof
    </button>
  );
  return (
    <Card title="Verify a record" actions={save}>
      <div class="stack">
        <form
          class="fields compact"
          onSubmit={(event) => {
            event.preventDefault();
            const form = formValues(event.currentTarget);
            void verify(form.text("record"), form.file("keys"));
          }}
        >
          <Field label="Record number" name="record" initial={record} required />
          <Field label="Your own key file (optional)" name="keys" type="file" />
          <button class="primary" aria-busy={action.isBusy}>
            Verify
          </button>
        </form>
        <Problem error={action.error} />
        {result && <Verdict {...result} />}
        <small class="muted">
          This page's code comes from the cluster too. For a check that does not trust the cluster, download the proof and run{" "}
          <code>holdfast audit verify --proof FILE --keys FILE</code> on your own computer.
        </small>
      </div>
    </Card>
  );
}
