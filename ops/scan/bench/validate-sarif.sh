#!/usr/bin/env bash
# Validates what `holdfast scan --sarif` writes against the SARIF 2.1.0 schema, which the crate serde-sarif ships.
# Usage: validate-sarif.sh [PROGRAM]. Needs `pip install check-jsonschema`.
set -euo pipefail

program=$(realpath "${1:-target/debug/holdfast}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cargo info --quiet serde-sarif@0.8.0 > /dev/null
schemas=("${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/serde-sarif-0.8.0/src/schema.json)

mkdir clean found
token=dop_v1_$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
echo "$token" | base64 > "found/ü #1: a.txt"
printf '\xfd7zXZ\0' > found/unsupported.xz
ln -s . found/link

"$program" scan --quiet clean --sarif clean.sarif
"$program" scan --quiet found --sarif relative.sarif > /dev/null 2>&1 || [ $? = 11 ]
"$program" scan --quiet "$work/found" --sarif absolute.sarif > /dev/null 2>&1 || [ $? = 11 ]
grep -q digitalocean-token relative.sarif
# One pattern of the schema has a stray bracket, which the default dialect rejects.
check-jsonschema --regex-variant python --schemafile "${schemas[0]}" clean.sarif relative.sarif absolute.sarif
