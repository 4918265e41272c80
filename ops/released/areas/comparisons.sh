# shellcheck shell=bash
# The audit records of a comparison, which is not a read, and of a refusal with a typed reason.

store_comparisons() {
    holdfast env create compared
    printf value | holdfast secret put compared/key - -e staging
    printf other | holdfast secret put compared/key - -e compared
    holdfast promote plan --from staging --to compared compared/key
    refused holdfast secret put compared/key --generate 32 --if-absent -e compared
}

ask_comparisons() {
    passing=coverage same comparisons holdfast audit query --operation secret.compare -e compared -o json
    passing=coverage same typed-refusal holdfast audit query --outcome refused -e compared -o json
}
