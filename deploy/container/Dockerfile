# SPDX-License-Identifier: Apache-2.0
#
# Contains only two static binaries: the replica daemon (the entry point) and the command-line tool.
#
#   make build
#   docker build -f deploy/container/Dockerfile -t edgebft bin
FROM scratch
COPY edgebft edgebftd /
ENTRYPOINT ["/edgebftd"]
