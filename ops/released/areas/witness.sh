# shellcheck shell=bash
# An outside witness, which cosigns only what extends the last checkpoint that it has seen.

store_witness() { eventually new_cosigned_checkpoint kept/cosigned; }

ask_witness() {
    promise "a cosigned checkpoint" is_cosigned kept/cosigned
    promise "the witness cosigns a new checkpoint" eventually new_cosigned_checkpoint cosigned
}

new_cosigned_checkpoint() { rm -f "$1" && holdfast audit checkpoint --out "$1" && is_cosigned "$1"; }
is_cosigned() { holdfast audit verify --keys kept/audit.keys --policy kept/witness/policy --checkpoint "$1"; }
