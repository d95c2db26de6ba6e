#!/usr/bin/env bash
# Makes what people install, in artifacts/release:
#   kvnode                              the native program: one file that needs glibc only
#   kvnode-VERSION-linux-ARCH.tar.gz    the program, its systemd units, its settings, its completions, its manual page, and the files of deploy/
#   kvnode_VERSION_ARCH.deb             the same, installed as a service
#   kvnode.VERSION.nupkg                for "dotnet tool install", where there is a .NET; it has LMDB for Linux, Windows and macOS on x86-64 and arm64
#   KvNode.Embedded.VERSION.nupkg       the library, with the same LMDB
#   LICENSE                             the licences of all parts, which each package and image has too
#   image/                              the context for "docker build"; the .deb has it too, and the top of the tarball is one
# "./build.sh release" runs this file, and takes no time when nothing has changed. "./build.sh native" and "./build.sh library" make one part.
# "./build.sh release arm64" on x86-64 makes all but the NuGet packages for arm64, in artifacts/release-arm64. On arm64 it is the plain command.
# KVNODE_REPOSITORY_URL names the project on GitHub, for the links of the NuGet packages. A workflow there needs no such variable.
set -euo pipefail

packaging=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")" && pwd)
# shellcheck source=build.sh
source "$packaging/../../../build.sh"

native=$root/artifacts/native
release=$root/artifacts/release
new=$root/artifacts/release.new
release_stamp=$root/artifacts/release.stamp
native_objects=$root/artifacts/obj/KvNode.Server.native/release
linked_program=$root/artifacts/bin/KvNode.Server.native/release/native/kvnode
linked_stamp=$root/artifacts/linked.stamp
machine=$(uname -m)
compiler=gcc
is_cross=false
# This program prints the version, the completions and the manual page.
host_program=$new/kvnode
tested_lmdb=0.9.24
# Debian demands a mail address, and the project has none. The domain "invalid" is reserved for that case.
maintainer='The KvNode authors <kvnode@kvnode.invalid>'
repository_url=${KVNODE_REPOSITORY_URL:-${GITHUB_REPOSITORY:+${GITHUB_SERVER_URL:-}/$GITHUB_REPOSITORY}}
repository_url=${repository_url%/}

# A warning of the native compiler means code that would fail at run time.
options=(--configuration Release "${without_lint[@]}" -p:IlcTreatWarningsAsErrors=true "${no_servers[@]}")

# A cross-build has its own folders. It shares only the assemblies of the other projects with the host's release, and needs no native program of the host.
target_arm64() {
    [ "$machine" = x86_64 ] || die 69 "the packages for arm64 need an x86-64 or arm64 machine"
    native=$root/artifacts/native-arm64
    release=$root/artifacts/release-arm64
    new=$release.new
    release_stamp=$release.stamp
    native_objects=$root/artifacts/obj/KvNode.Server.native-arm64/release_linux-arm64
    linked_program=$root/artifacts/bin/KvNode.Server.native-arm64/release_linux-arm64/native/kvnode
    linked_stamp=$root/artifacts/linked-arm64.stamp
    machine=aarch64
    compiler=$packaging/arm64-gcc.sh
    is_cross=true
    host_program=$program
    options+=(-p:CrossArchitecture=arm64)
    export KVNODE_ARM64_LIBRARIES=$root/artifacts/arm64-libraries
    # The SDK builds its wrapper of OpenSSL with CMake.
    export CMAKE_PREFIX_PATH=$KVNODE_ARM64_LIBRARIES/usr
    export_dotnet_root
}

# download_packages architecture directory packages...: unpacks Debian's packages, and keeps them beside their files.
# apt gets a state of its own, so this needs no root and changes nothing on the machine.
download_packages() (
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    apt=(apt-get -o APT::Architecture="$1" -o APT::Architectures="$1" -o Dir::State::Lists="$work" -o Dir::State::status=/dev/null -o Dir::Cache="$work")
    mkdir "$work"/{partial,files} && cd "$work/files" && "${apt[@]}" update && "${apt[@]}" download "${@:3}" || exit
    for package in *.deb; do
        dpkg --extract "$package" . || exit
    done
    rm -rf "$2" && mkdir -p "$(dirname "$2")" && mv "$work/files" "$2" && touch "$2"
)

# No upgrade of the machine reaches these libraries. They are downloaded again after a day, so that a release has the fixes of OpenSSL.
need_arm64_libraries() {
    [ -z "$(find "$KVNODE_ARM64_LIBRARIES" -maxdepth 0 -mtime -1 2>/dev/null)" ] || return 0
    command -v apt-get >/dev/null || die 69 "this machine has no apt-get, and the libraries for arm64 come from Debian: build on Debian 12"
    # Debian 13 has the second name for OpenSSL's shared libraries.
    ! quietly download_packages arm64 "$KVNODE_ARM64_LIBRARIES" liblmdb-dev libssl-dev '^libssl3(t64)?$' || return 0
    [ -d "$KVNODE_ARM64_LIBRARIES" ] || die 69 "apt has no LMDB or OpenSSL for arm64 (see above): build on Debian 12"
    say "apt has no LMDB or OpenSSL for arm64 now (see above): using those of $(date --iso-8601 --reference="$KVNODE_ARM64_LIBRARIES")"
}

# need_archive file package: a static library, where the linker finds it.
need_archive() {
    [ "$(gcc -print-file-name="$1")" != "$1" ] || install_packages "$1" "$2"
}

need_tools() {
    need_dotnet
    need_command gcc gcc libc6-dev
    need_command cmake cmake
    need_command make make
    need_command dpkg-deb dpkg
    if $is_cross; then
        need_build_tools
        need_command aarch64-linux-gnu-gcc gcc-aarch64-linux-gnu
        [ -f /usr/aarch64-linux-gnu/include/stdio.h ] || install_packages "the C library of arm64" libc6-dev-arm64-cross
    else
        need_archive liblmdb.a liblmdb-dev
        need_archive libssl.a libssl-dev
    fi
    grep -qaF "LMDB $tested_lmdb:" "$("$compiler" -print-file-name=liblmdb.a)" ||
        say "this machine's LMDB is not $tested_lmdb, so some optimizations of writes will be off: build on Debian 12 to have them"
}

# The libraries that become part of the program. Their content counts, because dpkg gives an update the time of its own build.
linked_libraries() {
    local name
    for name in libssl.a libcrypto.a liblmdb.a; do
        cksum "$("$compiler" -print-file-name="$name")" || true
    done 2>/dev/null
    (cd "$root" && dotnet --version) 2>/dev/null || true
}

make_program() {
    local libraries
    libraries=$(linked_libraries)
    # MSBuild does not watch these libraries. It would keep the linked program, and its wrapper of OpenSSL.
    [ "$libraries" = "$(cat "$linked_stamp" 2>/dev/null)" ] || rm -rf "$linked_program" "$native_objects/libs"
    say "compiling to native code for $machine (some minutes)"
    quietly dotnet_tool publish "$root/src/KvNode.Server" "${options[@]}" --output "$native" -p:ReleaseKind=native || {
        # The compiler writes this file despite its errors, and the next build would link it.
        rm -f "$native_objects/native/kvnode.o"
        die 1 "the native program failed (see above)"
    }
    printf '%s\n' "$libraries" >"$linked_stamp"
}

# The SDK's wrapper of OpenSSL finds its features by linking small programs. If CMake has found a library of another architecture, it turns them off in silence.
check_openssl_features() {
    local feature
    for feature in ALPN CHACHA20POLY1305 SHA3; do
        grep -qx "#define HAVE_OPENSSL_$feature 1" "$native_objects"/libs/*/build/pal_crypto_config.h && continue
        rm "$linked_stamp"
        die 1 "the program's OpenSSL lacks $feature: remove ${KVNODE_ARM64_LIBRARIES#"$root"/}, then try again"
    done
}

# A link to a file that the package lacks becomes text, with the file's path in the sources.
unlink_sources() ( # directory
    cd "$1"
    local page target path
    { grep -roE --include='*.md' '\]\([^):# ]+[)#]' . || true; } | sed 's/:](/ /; s/.$//' | sort -u | while read -r page target; do
        path=$(realpath --canonicalize-missing --no-symlinks --relative-to=. "$(dirname "$page")/$target")
        [ -e "$path" ] || [ ! -e "$root/$path" ] ||
            sed -zEi "s|!?\[([^][]*)\]\(${target//./\\.}(#[^)]*)?\)|\1 (\`$path\` in the sources)|g" "$page"
    done
)

# The site of a package shows one page, so a relative link leads nowhere. It goes to the version's tag in the repository, or becomes text without one.
copy_package_page() { # page directory
    local version
    install -D -m 644 "$root/$1" "$2/$1" || return
    # The site cannot show a picture that the package lacks.
    sed -i '/^!\[[^]]*\]([^):]*)$/d' "$2/$1"
    if [ -z "$repository_url" ]; then
        unlink_sources "$2"
        return
    fi
    version=$(sed -n 's|.*<VersionPrefix>\(.*\)</VersionPrefix>|\1|p' "$root/Directory.Build.props")
    sed -Ei "s,\]\(([^):#][^):]*)\),]($repository_url/blob/v$version/${1%"${1##*/}"}\1),g; s,(/blob/v[^/]+/)[^/)]+/\.\./,\1,g" "$2/$1"
}

# Both packages hold the assemblies of the program's Release build, and LMDB.
copy_package_files() { # page directory
    copy_package_page "$1" "$2" &&
        "$packaging/icon.sh" >"$2/icon.png" &&
        "$packaging/licenses.sh" "$root/artifacts/bin/KvNode.Server/release/kvnode.deps.json" "$(nuget_cache)" >"$2/LICENSE.txt"
}

# Debian's LMDB for another architecture.
download_lmdb() { # architecture file
    local files=$root/artifacts/lmdb/$1
    download_packages "$1" "$files" liblmdb0 && install -m 644 "$files"/usr/lib/*/liblmdb.so.0 "$2"
}

# One NuGet package serves both architectures.
copy_lmdb() { # the path before .NET's name of an architecture, and the path after it
    local architecture library
    for architecture in amd64 arm64; do
        library=$root/artifacts/lmdb/$architecture/liblmdb.so.0
        [ "$architecture" != "$(dpkg --print-architecture)" ] || library=$(gcc -print-file-name=liblmdb.so.0)
        if [ -f "$library" ] || quietly download_lmdb "$architecture" "$library"; then
            install -D -m 644 "$library" "$1${architecture/amd64/x64}$2" || return
        else
            say "apt has no liblmdb0 for $architecture (see above): there the NuGet packages will need the system's"
        fi
    done
}

make_tool() {
    copy_package_files README.md "$new/tool" &&
        copy_lmdb "$new/tool/lmdb/" /liblmdb.so.0 &&
        quietly dotnet_tool pack "$root/src/KvNode.Server" "${options[@]}" --output "$new" -p:ReleaseKind=tool -p:ToolFiles="$new/tool" \
            -p:PackageProjectUrl="$repository_url" &&
        rm -r "$new/tool"
}

# The program's build has the LMDB of Windows and macOS, as in lmdb/win-x64/lmdb.dll.
copy_portable_lmdb() { # the package's runtimes
    local file name
    for file in "$root"/artifacts/bin/KvNode.Server/release/lmdb/{win,osx}-*/*; do
        name=kvnode-${file##*/}
        [[ $name = *.dll ]] || name=lib$name
        install -D -m 644 "$file" "$1/$(basename "${file%/*}")/native/$name" || return
    done
}

make_library() { # directory
    local files=$1/files project=$root/src/KvNode.Embedded
    quietly dotnet_tool build "$project" "${options[@]}" &&
        copy_package_files docs/library.md "$files" &&
        copy_lmdb "$files/runtimes/linux-" /native/libkvnode-lmdb.so &&
        copy_portable_lmdb "$files/runtimes" &&
        quietly dotnet_tool pack "$project" "${options[@]}" --no-restore --output "$1" -p:BuildProjectReferences=false -p:LibraryFiles="$files" \
            -p:PackageProjectUrl="$repository_url" &&
        rm -r "$files"
}

make_only_library() {
    need_dotnet
    need_command gcc gcc libc6-dev
    need_library liblmdb.so.0 liblmdb0
    rm -rf "$root/artifacts/library"
    make_library "$root/artifacts/library" || die 1 "the library failed (see above)"
    say "done: $(cd "$root" && echo artifacts/library/*)"
}

# The README names the other pages by their place beside it.
copy_pages() { # directory
    install -D -m 644 --target-directory "$1" "$root"/*.md
    install -D -m 644 --target-directory "$1/docs" "$root"/docs/*.*
    install -D -m 644 --target-directory "$1/docs/reference" "$root"/docs/reference/*
}

# A file .env has the password of somebody's Compose project.
copy_deploy() { # directory, and the context of the image as seen from the copy
    tar --create --directory "$root" --exclude='.env' --mode='u=rwX,go=rX' deploy | tar --extract --directory "$1" --no-same-owner --same-permissions
    sed -i "s|\.\./artifacts/release/image|$2|" "$1/deploy/compose.yaml"
}

# Docker 20.10 takes files from one directory only, and follows no symbolic link out of it. A hard link costs no space.
make_image_context() { # directory program
    install -D -m 644 --target-directory "$1" "$root"/deploy/{Dockerfile,*.conf} "$new/LICENSE"
    install -m 755 --target-directory "$1" "$root"/deploy/*.sh
    ln "$2" "$1/kvnode"
}

# The top of the tarball is the context, because "tar --one-top-level" cannot extract a hard link. A node may keep its data there, which Docker must not read.
make_top_a_context() { # directory
    sed -e 's|^COPY \*\.sh \*\.conf |COPY deploy/*.sh deploy/*.conf |' -e '1s|\. .*|. In this directory:|' "$root/deploy/Dockerfile" | install -m 644 /dev/stdin "$1/Dockerfile"
    printf '%s\n' '*' '!'{kvnode,LICENSE}{,-amd64,-arm64} '!deploy/*.sh' '!deploy/*.conf' | install -m 644 /dev/stdin "$1/.dockerignore"
}

# The template differs only in its paths: kvnode@NAME has /etc/default/kvnode-NAME, /var/lib/kvnode-NAME and /run/kvnode-NAME.
copy_units() { # directory
    install -D -m 644 --target-directory "$1" "$packaging/kvnode.service"
    sed -E 's#(Directory=|/var/lib/|/etc/default/|/run/)kvnode#&-%i#; s/^Description=KvNode/& %i/' "$packaging/kvnode.service" |
        install -m 644 /dev/stdin "$1/kvnode@.service"
}

write_completions() { # the directories for bash, zsh and fish
    "$host_program" completion bash | install -D -m 644 /dev/stdin "$1/kvnode"
    "$host_program" completion zsh | install -D -m 644 /dev/stdin "$2/_kvnode"
    "$host_program" completion fish | install -D -m 644 /dev/stdin "$3/kvnode.fish"
}

write_manual_page() { # the directory of all manual pages
    "$host_program" --man-page | gzip --best --no-name | install -D -m 644 /dev/stdin "$1/man1/kvnode.1.gz"
}

make_tarball() { # version
    local name tree
    name=kvnode-$1-linux-$machine
    tree=$new/$name
    mkdir "$tree"
    cp "$new/kvnode" "$packaging/kvnode.default" "$tree"
    copy_units "$tree"
    write_completions "$tree"/completions/{bash,zsh,fish}
    write_manual_page "$tree/man"
    make_top_a_context "$tree"
    copy_pages "$tree"
    copy_deploy "$tree" ..
    cp "$new/LICENSE" "$tree/LICENSE"
    unlink_sources "$tree"
    tar --create --gzip --file "$new/$name.tar.gz" --directory "$new" --owner=0 --group=0 --sort=name "$name"
    rm -r "$tree"
}

# The newest version of glibc that the program asks for.
glibc_needed() { objdump -T "$new/kvnode" | grep -o 'GLIBC_[0-9.]*' | sed 's/GLIBC_//' | sort -uV | tail -n 1; }

# Debian keeps the Apache license in one place, and its packages must refer to that. The notices around each copy stay.
write_copyright() { # file
    sed '/TERMS AND CONDITIONS FOR USE, REPRODUCTION, AND DISTRIBUTION/,/END OF TERMS AND CONDITIONS/c\   The terms are in /usr/share/common-licenses/Apache-2.0.' \
        "$new/LICENSE" | install -D -m 644 /dev/stdin "$1"
}

# Debian's tools read a format of their own, so this file only points to the real changelog.
write_changelog() { # version file
    sed -e "s/@VERSION@/$1/" -e "s/@MAINTAINER@/$maintainer/" -e "s/@DATE@/$(date --utc --rfc-email --reference="$root/CHANGELOG.md")/" "$packaging/deb/changelog" |
        gzip --best --no-name | install -D -m 644 /dev/stdin "$2"
}

# "dpkg --verify" and debsums read this file. It leaves out the settings, as Debian's packages do, because dpkg keeps their sums itself.
write_md5sums() ( # tree
    cd "$1" || exit
    find . -path ./DEBIAN -prune -o -type f -printf '/%P\n' | grep -vxFf DEBIAN/conffiles | cut -c 2- | LC_ALL=C sort | xargs -d '\n' md5sum |
        install -m 644 /dev/stdin DEBIAN/md5sums
)

make_deb() { # version
    local architecture tree=$new/deb
    architecture=$(dpkg --print-architecture)
    ! $is_cross || architecture=arm64
    install -D -m 755 "$new/kvnode" "$tree/usr/bin/kvnode"
    copy_units "$tree/usr/lib/systemd/system"
    write_completions "$tree"/usr/share/{bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
    write_manual_page "$tree/usr/share/man"
    make_image_context "$tree/usr/lib/kvnode/image" "$tree/usr/bin/kvnode"
    install -D -m 640 "$packaging/kvnode.default" "$tree/etc/default/kvnode"
    copy_pages "$tree/usr/share/doc/kvnode"
    copy_deploy "$tree/usr/share/doc/kvnode" /usr/lib/kvnode/image
    write_changelog "$1" "$tree/usr/share/doc/kvnode/changelog.gz"
    write_copyright "$tree/usr/share/doc/kvnode/copyright"
    ln -s copyright "$tree/usr/share/doc/kvnode/LICENSE"
    unlink_sources "$tree/usr/share/doc/kvnode"
    install -D -m 644 "$packaging/deb/lintian-overrides" "$tree/usr/share/lintian/overrides/kvnode"
    install -d "$tree/DEBIAN"
    install -m 755 "$packaging"/deb/{preinst,postinst,prerm,postrm} "$tree/DEBIAN"
    install -m 644 "$packaging/deb/conffiles" "$tree/DEBIAN"
    write_md5sums "$tree" || return
    sed -e "s/@VERSION@/$1/" -e "s/@ARCHITECTURE@/$architecture/" -e "s/@GLIBC@/$(glibc_needed)/" -e "s/@MAINTAINER@/$maintainer/" \
        -e "s/@KIBIBYTES@/$(du -sk --exclude=DEBIAN "$tree" | cut -f 1)/" "$packaging/deb/control" >"$tree/DEBIAN/control"
    quietly dpkg-deb --build --root-owner-group "$tree" "$new/kvnode_$1_$architecture.deb"
    rm -r "$tree"
}

make_release() {
    local version
    rm -rf "$new"
    make_program
    cp -r "$native" "$new"
    "$packaging/licenses.sh" "$native_objects/native/kvnode.ilc.rsp" >"$new/LICENSE"
    if $is_cross; then
        check_openssl_features
        is_current || publish
    else
        make_library "$new" || die 1 "the library failed (see above)"
        make_tool || die 1 "the .NET tool failed (see above)"
    fi
    version=$("$host_program" --version)
    version=${version#kvnode }
    say "packing the program for $machine"
    make_image_context "$new/image" "$new/kvnode"
    make_tarball "$version"
    make_deb "$version" || die 1 "the Debian package failed (see above)"
    rm -rf "$release"
    mv "$new" "$release"
    say "done: $(cd "$release" && echo *)"
}

contents() {
    sources
    linked_libraries
    echo "$repository_url"
    (cd "$root" && stat --format='%n %s %Y' ./*.md LICENSE && find docs deploy -type f -printf '%p %s %T@\n' | LC_ALL=C sort)
}

is_released() { [ -d "$native" ] && [ -d "$release" ] && [ -f "$release_stamp" ] && contents | cmp -s - "$release_stamp"; }

main() { # native, library or release [arm64]
    local picture
    mkdir -p "$root/artifacts"
    # The lock of ./build.sh, whose assemblies this build shares.
    exec 9>"$root/artifacts/build.lock"
    flock 9
    if [ "${1:-}" = library ]; then
        make_only_library 9>&-
        return
    fi
    if [ "${2:-}" = arm64 ] && [ "$machine" != aarch64 ]; then
        target_arm64
        need_arm64_libraries 9>&-
    fi
    ! is_released || return 0
    need_tools
    if [ "${1:-}" = native ]; then
        make_program 9>&-
        return
    fi
    picture=$(contents)
    # A shared compiler process outlives this script, and must not inherit the lock.
    make_release 9>&-
    printf '%s\n' "$picture" >"$release_stamp"
}

# tests/packages.sh sources this file.
if [ "${BASH_SOURCE[0]}" = "$0" ]; then
    main "$@"
fi
