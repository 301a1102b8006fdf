#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds archives and Debian packages for amd64 and arm64 into dist/, with their checksums. VERSION overrides the version.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
umask 022
root=$PWD work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
VERSION=${VERSION:-$(git describe --tags --exact-match 2>/dev/null || echo "0~git$SOURCE_DATE_EPOCH.$(git rev-parse --short HEAD)")}
export VERSION=${VERSION#v} SOURCE_DATE_EPOCH CGO_ENABLED=0

GOBIN=$work go install github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.0
go build -o "$work/notices" ./internal/tools/notices
mkdir "$work/dist"
for arch in arm64 amd64; do
	name=edgebft_${VERSION}_$arch
	GOOS=linux GOARCH=$arch go build -buildvcs=true -trimpath -ldflags '-s -w' -o "$work/$name/bin/" ./cmd/edgebft ./cmd/edgebftd
	if [ $arch = amd64 ]; then # for cluster deploy from a workstation to boards
		for program in edgebft edgebftd; do cp "$work/edgebft_${VERSION}_arm64/bin/$program" "$work/$name/bin/$program-arm64"; done
	fi
	git ls-files -z LICENSE ':(glob)*.md' docs deploy ':!*.go' ':!deploy/package' | xargs -0 cp --parents -t "$work/$name"
	GOOS=linux GOARCH=$arch "$work/notices" "$work/$name/licenses"
	tar -C "$work" --sort=name --owner=0 --group=0 --mtime="@$SOURCE_DATE_EPOCH" -czf "$work/dist/$name.tar.gz" "$name"
	(cd "$work/$name" && ARCH=$arch "$work/nfpm" package --config "$root/deploy/package/nfpm.yaml" --target "$work/dist/$name.deb")
done
(cd "$work/dist" && sha256sum edgebft_* | tee SHA256SUMS)
rm -rf dist
mv "$work/dist" dist
