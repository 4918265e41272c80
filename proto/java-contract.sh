#!/usr/bin/env bash
# Writes a copy of the contract from which protoc generates valid Java. Usage: proto/java-contract.sh DIRECTORY
#
# A string field `from` gets the Java method getFromBytes(), and so does a field `from_bytes`. Renaming that in the contract would break
# generated code in other languages. The copy has the same field numbers, and the JSON names of the REST API.
set -euo pipefail
out=${1:?name the directory for the copy}/holdfast/v1
mkdir -p "$out"
source=$(dirname "$0")/proto/holdfast/v1
cp "$source"/*.proto "$out"
sed -E 's/ (from|to)_bytes = ([0-9]+);/ \1_size = \2 [json_name = "\1_bytes"];/' "$source/guard.proto" > "$out/guard.proto"
