// Verifies an inclusion proof (C2SP tlog-proof) with the browser's own cryptography.
import { fromBase64, hex, reader, sha256, type Bytes } from "./bytes";
import { checkQuorum, checkSignatures, parseCheckpoint, type SignedCheckpoint } from "./checkpoint";

const OUTCOMES = ["done", "denied", "refused", "violation"];

/** The fields of a record as they were hashed. The layout is in ops/docs/reference/audit.md. */
function parseLeaf(leaf: Bytes) {
  const { take, integer, text } = reader(leaf, "The record");
  if (text(4) !== "HFL2") throw new Error("The record has an unknown format.");
  return {
    cluster: hex(take(16)),
    epoch: integer(4),
    seq: integer(8),
    stampMs: Math.floor(integer(8) / 1000),
    operationNumber: integer(2),
    outcome: OUTCOMES[integer(2)] ?? "unknown",
    version: integer(8),
    secretId: integer(8),
    policies: integer(8),
    accessor: hex(take(12)),
    requestId: hex(take(16)),
    actor: text(),
    source: text(),
    environment: text(),
    subject: text(),
    reason: text(),
  };
}

export interface Proven {
  record: ReturnType<typeof parseLeaf>;
  checkpoint: SignedCheckpoint;
  /** The length of the path from the record to the root. */
  hashes: number;
}

/** RFC 9162, 2.1.3.2. It divides, because JavaScript's shifts have only 32 bits. */
async function rootOf(leaf: Bytes, index: number, size: number, path: Bytes[]): Promise<string | undefined> {
  let [node, last, hash] = [index, size - 1, await sha256([0], leaf)];
  const climb = () => ([node, last] = [Math.floor(node / 2), Math.floor(last / 2)]);
  for (const sibling of path) {
    if (last === 0) return undefined;
    if (node % 2 === 1 || node === last) {
      hash = await sha256([1], sibling, hash);
      while (node % 2 === 0 && node > 0) climb();
    } else hash = await sha256([1], hash, sibling);
    climb();
  }
  return last === 0 && index < size ? hex(hash) : undefined;
}

/** Returns what the proof shows, or throws the reason why it shows nothing. */
export async function verifyProof(proof: string, keyFile: string): Promise<Proven> {
  const [, extra, index, hashes = "", note] =
    /^c2sp\.org\/tlog-proof@v1\nextra (\S+)\nindex (\d+)\n((?:\S+\n)*)\n([^]*)$/.exec(proof) ?? [];
  if (!extra || !note) throw new Error("The proof is malformed.");
  const checkpoint = parseCheckpoint(note);
  const { integer, take, rest } = reader(fromBase64(extra, "The proof's record"), "The proof's list of keys");
  const keys = Array.from({ length: integer(1) }, () => take(32));
  const leaf = rest();
  const record = parseLeaf(leaf);
  if (
    record.cluster !== checkpoint.cluster ||
    record.epoch > checkpoint.epoch ||
    record.seq !== checkpoint.firstSeq + Number(index)
  )
    throw new Error("The record does not belong at this position of the checkpoint's log.");
  const path = hashes
    .split("\n")
    .slice(0, -1)
    .map((line) => fromBase64(line, "A hash of the proof", 32));
  if ((await rootOf(leaf, Number(index), checkpoint.size, path)) !== hex(checkpoint.root))
    throw new Error("The record and the proof's hashes do not lead to the checkpoint's root hash.");
  await checkSignatures(checkpoint, keys);
  checkQuorum(checkpoint, keys, keyFile);
  return { record, checkpoint, hashes: path.length };
}
