#!/usr/bin/env bash
# Adds the Helm chart and SHA256SUMS to the packages and images of all platforms, and publishes them as the GitHub release of a tag.
# Usage: ops/dist/publish.sh TAG FOLDER    It needs helm, and gh with permission to write to the repository.
set -euo pipefail
cd "$(dirname "$0")/../.."

# shellcheck source=target.sh
. ops/dist/target.sh
[ $# = 2 ] || fail "invalid arguments. Usage: ops/dist/publish.sh TAG FOLDER"
tag=$1
folder=$2
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
[ "$tag" = "v$version" ] || fail "the tag is $tag, but Cargo.toml has version $version"
require "Install it first" helm gh

for expected in "holdfast_${version}_"{amd64,arm64}.deb "holdfast-$version-"{linux-amd64,linux-arm64,macos-arm64}.tar.gz \
    "holdfast-image-$version-"{amd64,arm64}.tar.gz "holdfast_bin-$version-*.whl"; do
    compgen -G "$folder/$expected" > /dev/null || fail "$folder has no $expected"
done
helm package ops/deploy/kubernetes/holdfast --destination "$folder"
[ -e "$folder/holdfast-$version.tgz" ] || fail "the chart does not have version $version"
ops/dist/checksums.sh "$folder"
gh release create "$tag" --verify-tag --title "Holdfast $version" \
    --notes "The changes are in ops/docs/changelog.md, and the upgrade steps in ops/docs/operate/upgrade.md." "$folder"/*
