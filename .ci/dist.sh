#!/usr/bin/env bash
# Collects the files of a release in artifacts/dist. TAG is "v" and the version of the sources.
#   .ci/dist.sh TAG packages [--pull]   on x86-64, builds and tests the packages and images of both architectures; see tests/image.sh for --pull
#   .ci/dist.sh TAG checksums           adds SHA256SUMS, and writes the release notes to artifacts/notes.md
set -euo pipefail

source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../tests/tools.sh"
cd "$root"

dist=$root/artifacts/dist
version=$(sed -n 's|.*<VersionPrefix>\(.*\)</VersionPrefix>|\1|p' Directory.Build.props)

changes() { awk -v version="$version" '/^## / { inside = ($2 == version || $2 == version ",") && !/not released/; next } inside' CHANGELOG.md; }

# make_index suffix: joins the tested images of both architectures. The archive has a directory for "skopeo copy --all dir:".
# An OCI archive would lose the health check, which only Docker's format has.
make_index() (
    local name=kvnode-$version-image-index$1 machine
    work=$(mktemp -d)
    trap 'rm -rf --one-file-system "$work"' EXIT
    manifest() { buildah --root "$work/images" --runroot "$work/run" --storage-driver vfs manifest "$@"; }
    quietly manifest create index
    for machine in x86_64 aarch64; do
        quietly manifest add index "docker-archive:$dist/kvnode-$version-image-$machine$1.tar"
    done
    quietly manifest push --all --format v2s2 index "dir:$work/$name"
    expect "the platforms of $name" "amd64 arm64" "$(grep -oE '"architecture": ?"[^"]*' "$work/$name/manifest.json" | sed 's/.*"//' | sort | xargs)"
    tar --create --gzip --file "$dist/$name.tar.gz" --directory "$work" --owner=0 --group=0 --sort=name "$name"
)

packages() {
    [ "$(uname -m)" = x86_64 ] || die 69 "a release needs an x86-64 machine, which builds for both architectures"
    rm -rf "$dist"
    mkdir -p "$dist"
    ./build.sh release
    tests/packages.sh
    tests/library.sh
    tests/image.sh "$@" --save "$dist/kvnode-$version-image-x86_64"
    ./build.sh release arm64
    tests/arm64.sh
    tests/image.sh "$@" --arm64 --save "$dist/kvnode-$version-image-aarch64"
    make_index ""
    make_index -redis
    gzip "$dist"/*.tar
    cp artifacts/release{,-arm64}/*.{deb,tar.gz} artifacts/release/*.nupkg "$dist"
    need_helm || die 69 "Helm is missing: install micromamba, or set HELM to its program"
    "$HELM" package deploy/chart --destination "$dist"
}

checksums() {
    # The notes stand outside the repository, so their links name the tag.
    changes | sed -E "s,\]\(([^):#][^):]*)\),](${GITHUB_SERVER_URL:-}/${GITHUB_REPOSITORY:-}/blob/v$version/\1),g" >artifacts/notes.md
    cd "$dist"
    sha256sum "kvnode_$version"_{amd64,arm64}.deb "kvnode-$version"-linux-{x86_64,aarch64}.tar.gz \
        "kvnode-$version"-image-{x86_64,aarch64,index}{,-redis}.tar.gz {kvnode,KvNode.Embedded}".$version.nupkg" "kvnode-$version.tgz" |
        tee SHA256SUMS
}

[[ ${2:-} == @(packages|checksums) ]] || die 64 "usage: .ci/dist.sh TAG packages [--pull] | TAG checksums"
[ "$1" = "v$version" ] || die 65 "the tag is $1, but Directory.Build.props has version $version"
[ -n "$(changes)" ] || die 65 "CHANGELOG.md has no section for $version, or calls it not released"
"${@:2}"
