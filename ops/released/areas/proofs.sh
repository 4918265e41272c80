# shellcheck shell=bash
# Signed checkpoints of the journal, and proofs.

store_proofs() {
    holdfast audit checkpoint --out kept/checkpoint
    holdfast audit keys --out kept/audit.keys
    holdfast audit prove 2 --out kept/inclusion.proof
}

ask_proofs() {
    promise "a checkpoint and a proof" holdfast audit verify --keys kept/audit.keys --checkpoint kept/checkpoint --proof kept/inclusion.proof
    promise "a new checkpoint extends the old one, and has the same keys" extends_checkpoint
}

extends_checkpoint() {
    holdfast audit checkpoint > /dev/null && holdfast audit prove --from kept/checkpoint > consistency.proof &&
        holdfast audit verify --keys kept/audit.keys --proof consistency.proof
}
