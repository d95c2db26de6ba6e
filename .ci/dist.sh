#!/usr/bin/env bash
# Collects the files of a release in artifacts/dist. TAG is "v" and the version of the sources.
#   .ci/dist.sh TAG packages [--pull]   builds and tests the packages and the image of this machine's architecture; see tests/image.sh for --pull
#   .ci/dist.sh TAG checksums           adds SHA256SUMS once all architectures are there, and writes the release notes to artifacts/notes.md
set -euo pipefail

source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../tests/tools.sh"
cd "$root"

dist=$root/artifacts/dist
version=$(sed -n 's|.*<VersionPrefix>\(.*\)</VersionPrefix>|\1|p' Directory.Build.props)

changes() { awk -v version="$version" '/^## / { inside = ($2 == version || $2 == version ",") && !/not released/; next } inside' CHANGELOG.md; }

packages() {
    rm -rf "$dist"
    mkdir -p "$dist"
    ./build.sh release
    tests/packages.sh
    tests/library.sh
    tests/image.sh "$@" --save "$dist/kvnode-$version-image-$(uname -m)"
    gzip "$dist"/*.tar
    cp artifacts/release/*.{deb,tar.gz} "$dist"
    # The .NET tool, the library and the chart are the same for all architectures.
    [ "$(uname -m)" = x86_64 ] || return 0
    cp artifacts/release/*.nupkg "$dist"
    need_helm || die 69 "Helm is missing: install micromamba, or set HELM to its program"
    "$HELM" package deploy/chart --destination "$dist"
}

checksums() {
    # The notes stand outside the repository, so their links name the tag.
    changes | sed -E "s,\]\(([^):#][^):]*)\),](${GITHUB_SERVER_URL:-}/${GITHUB_REPOSITORY:-}/blob/v$version/\1),g" >artifacts/notes.md
    cd "$dist"
    sha256sum "kvnode_$version"_{amd64,arm64}.deb "kvnode-$version"-{linux,image}-{x86_64,aarch64}.tar.gz \
        "kvnode-$version"-image-{x86_64,aarch64}-redis.tar.gz {kvnode,KvNode.Embedded}".$version.nupkg" "kvnode-$version.tgz" |
        tee SHA256SUMS
}

[[ ${2:-} == @(packages|checksums) ]] || die 64 "usage: .ci/dist.sh TAG packages [--pull] | TAG checksums"
[ "$1" = "v$version" ] || die 65 "the tag is $1, but Directory.Build.props has version $version"
[ -n "$(changes)" ] || die 65 "CHANGELOG.md has no section for $version, or calls it not released"
"${@:2}"
