import { ApiError, change, get } from "../../api/client";
import { ActionButton } from "../../components/Dialog";
import { Card, Empty, Facts } from "../../components/Layout";
import { Loaded } from "../../components/Problem";
import { Tags, Time } from "../../components/Text";
import { count, number, shell } from "../../lib/format";
import { useQuery } from "../../lib/hooks";
import { download } from "../../lib/values";
import { AuditPage } from "./AuditPage";
import { ProofForm } from "./ProofForm";

interface Checkpoint {
  text: string;
  first_seq: number;
  last_seq: number;
  root: string;
  signers: number[];
  voters: number;
  signed_at?: string;
  published: string[];
  witnesses: string[];
  missing_witnesses: string[];
}

function CheckpointFacts({
  text,
  first_seq,
  last_seq,
  root,
  signers,
  voters,
  signed_at,
  published,
  witnesses,
  missing_witnesses,
}: Checkpoint) {
  const saveKeys = async () => {
    const keys = await get<{ text: string; fingerprint: string }>("/audit/keys");
    download("audit-keys.txt", keys.text);
    return `The fingerprint of the key file is ${keys.fingerprint}.`;
  };
  return (
    <>
      <Facts
        items={{
          Covers: `records ${number(first_seq)} to ${number(last_seq)}`,
          Signed: <Time at={signed_at} />,
          "Signed by": `node ${signers.join(", ")} (${signers.length} of ${voters})`,
          "Published to": <Tags items={published} />,
          "Witnesses, as the cluster reports": witnesses.join(", "),
          "Witnesses that did not sign": missing_witnesses.join(", "),
        }}
      />
      <div class="value-row">
        <span class="field-name">Root hash</span>
        <code class="value">{root}</code>
      </div>
      <div class="actions footnote">
        <ActionButton label="Download the public keys" run={saveKeys} />
        <button type="button" onClick={() => download(`checkpoint-${last_seq}.txt`, text)}>
          Download the checkpoint
        </button>
      </div>
    </>
  );
}

function LatestCheckpoint() {
  const query = useQuery<Checkpoint>("/audit/checkpoint");
  const create = () =>
    change<Checkpoint>("POST", "/audit/checkpoints").then(({ last_seq }) => `Signed ${count(last_seq, "record")}.`);
  return (
    <Card title="Latest checkpoint" actions={<ActionButton label="Sign a checkpoint now" run={create} />}>
      {query.error instanceof ApiError && query.error.status === 404 ? (
        <Empty icon="approvals" title="No checkpoint yet" command="holdfast audit checkpoint">
          A majority of the nodes signs one hash of all records. With a copy of it, you can detect any later change to them.
        </Empty>
      ) : (
        <Loaded query={query}>{(checkpoint) => <CheckpointFacts {...checkpoint} />}</Loaded>
      )}
    </Card>
  );
}

export function Proofs({ record }: { record: string }) {
  return (
    <AuditPage tab="proofs" command={shell`holdfast audit prove ${record || "RECORD"} --out proof.txt`}>
      <ProofForm key={record} record={record} />
      <LatestCheckpoint />
    </AuditPage>
  );
}
