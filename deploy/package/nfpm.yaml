# SPDX-License-Identifier: Apache-2.0
# The Debian package. build.sh runs nfpm in the unpacked archive. The package starts no service.
name: edgebft
arch: ${ARCH}
version: ${VERSION}
version_schema: none
section: net
maintainer: ${MAINTAINER}
homepage: https://github.com/edgebft/edgebft
license: Apache-2.0
description: |
  Byzantine fault tolerant consensus for edge clusters
  Simulates, compares and deploys BFT protocols that replicate an IoT marketplace.
recommends: [openssh-client]
contents:
  - {src: bin/*, dst: /usr/lib/edgebft/}
  - {src: /usr/lib/edgebft/edgebft, dst: /usr/bin/edgebft, type: symlink}
  - {src: /usr/lib/edgebft/edgebftd, dst: /usr/bin/edgebftd, type: symlink}
  - {src: LICENSE, dst: /usr/share/doc/edgebft/copyright}
  - {src: changelog.gz, dst: /usr/share/doc/edgebft/changelog.gz}
  - {src: "*.md", dst: /usr/share/doc/edgebft/}
  - {src: docs, dst: /usr/share/doc/edgebft/docs, type: tree}
  - {src: deploy, dst: /usr/share/doc/edgebft/deploy, type: tree}
  - {src: python, dst: /usr/share/doc/edgebft/python, type: tree}
  - {src: licenses, dst: /usr/share/doc/edgebft/licenses, type: tree}
  - {src: src, dst: /usr/src/edgebft, type: tree}
