#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds an archive for each platform and a Debian package for each Linux platform into dist/, with their checksums.
#   TARGETS  the platforms, such as "linux/amd64 darwin/arm64"
#   BOARDS   the architectures whose Linux binaries every archive includes, for deployment over SSH
#   VERSION  overrides the version
# DEBFULLNAME and DEBEMAIL name the maintainer of the packages. The script needs zip and the GNU tools.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
umask 022
root=$PWD work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
release=$(sed -n 's/^const release = "\(.*\)"$/\1/p' experiments/version/version.go)
order='~' # dpkg sorts a version with ~ before the tagged release, and one with + after it
! git merge-base --is-ancestor "v${release:?}" HEAD 2>/dev/null || order=+
untagged=$release${order}git$SOURCE_DATE_EPOCH.$(git rev-parse --short HEAD)
VERSION=${VERSION:-$(git describe --tags --exact-match 2>/dev/null || echo "$untagged")}
TARGETS=${TARGETS:-linux/amd64 linux/arm64 linux/arm darwin/arm64 darwin/amd64 windows/amd64}
BOARDS=${BOARDS-amd64 arm64 arm}
export VERSION=${VERSION#v} SOURCE_DATE_EPOCH CGO_ENABLED=0
# Debian requires an address. The project has no mailbox, so the default is in a reserved domain.
export MAINTAINER="${DEBFULLNAME:-The edgebft authors} <${DEBEMAIL:-noreply@edgebft.invalid}>"
export GOARM=6 # like Raspberry Pi OS, which also supports the Pi 1 and Zero

# build writes the binaries and licence notices of a platform to $work/OS/ARCH, once.
build() { # os, arch
	local out=$work/$1/$2 programs=(./cmd/edgebft)
	[ ! -d "$out" ] || return 0
	[ "$1" = windows ] || programs+=(./cmd/edgebftd)
	GOOS=$1 GOARCH=$2 go build -buildvcs=true -trimpath -ldflags '-s -w' -o "$out/bin/" "${programs[@]}"
	GOOS=$1 GOARCH=$2 "$work/notices" "$out/licenses"
}

# debian_changelog prints the changelog that Debian's policy requires of a package without a Debian revision.
debian_changelog() {
	printf 'edgebft (%s) unstable; urgency=medium\n\n  * %s\n\n -- %s  %s\n' "$VERSION" \
		"Release $release. CHANGELOG.md in this directory lists the changes." "$MAINTAINER" \
		"$(date -uR -d "@$SOURCE_DATE_EPOCH")"
}

[[ $TARGETS != *windows* ]] || command -v zip >/dev/null || { echo "the Windows archive needs zip" >&2; exit 1; }
[[ $TARGETS != *linux* ]] || GOBIN=$work go install github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
go build -o "$work/notices" ./internal/tools/notices
mkdir "$work/dist"
for target in $TARGETS; do
	os=${target%/*} arch=${target#*/}
	label=${arch/%arm/armhf} # as in Debian
	[ "$os" = linux ] || label=${os}_$arch
	name=edgebft_${VERSION}_$label
	build "$os" "$arch"
	cp -R "$work/$target" "$work/$name"
	for board in $BOARDS; do
		[ "linux/$board" != "$target" ] || continue
		build linux "$board"
		for program in edgebft edgebftd; do cp "$work/linux/$board/bin/$program" "$work/$name/bin/$program-$board"; done
		cp -R "$work/linux/$board/licenses" "$work/$name"
	done
	git ls-files -z LICENSE ':(glob)*.md' docs deploy python ':!*.go' ':!deploy/package' |
		xargs -0 cp --parents -t "$work/$name"
	mkdir "$work/$name/src" # for the modules of "edgebft new"
	git ls-files -z ':!*_test.go' ':!*/testdata/*' ':!docs' ':!.*' | xargs -0 cp --parents -t "$work/$name/src"
	find "$work/$name" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
	if [ "$os" = windows ]; then
		(cd "$work" && find "$name" -type f | LC_ALL=C sort | TZ=UTC zip -qX -@ "dist/$name.zip")
	else
		tar -C "$work" --sort=name --owner=0 --group=0 -czf "$work/dist/$name.tar.gz" "$name"
	fi
	[ "$os" != linux ] || (
		cd "$work/$name"
		debian_changelog | gzip -9n >changelog.gz
		touch -d "@$SOURCE_DATE_EPOCH" changelog.gz
		ARCH=$label "$work/nfpm" package --config "$root/deploy/package/nfpm.yaml" --target "$work/dist/$name.deb"
	)
	rm -r "${work:?}/$name"
done
(cd "$work/dist" && sha256sum edgebft_* | tee SHA256SUMS)
rm -rf dist
mv "$work/dist" dist
