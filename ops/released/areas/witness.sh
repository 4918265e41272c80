# shellcheck shell=bash
# An outside witness, which cosigns only what extends the last checkpoint that it has seen.

store_witness() { new_cosigned_checkpoint kept/cosigned; }

ask_witness() {
    promise "a cosigned checkpoint" is_cosigned kept/cosigned
    promise "the witness cosigns a new checkpoint" new_cosigned_checkpoint cosigned
}

# On a busy machine, the cosignature arrives after the command has stopped waiting for it.
new_cosigned_checkpoint() { eventually holdfast audit checkpoint > /dev/null && eventually is_latest_cosigned "$1"; }
is_latest_cosigned() { rm -f "$1" && holdfast audit checkpoint --latest --out "$1" && is_cosigned "$1"; }
is_cosigned() { holdfast audit verify --keys kept/audit.keys --policy kept/witness/policy --checkpoint "$1"; }
