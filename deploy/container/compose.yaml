# SPDX-License-Identifier: Apache-2.0
#
# Runs a trial cluster of four replicas on one machine. Build the image from the Dockerfile in this directory, then:
#
#   edgebft cluster init edge --protocol pbft --f 1 --hosts replica-0,replica-1,replica-2,replica-3
#   export EDGE=$PWD/edge OWNER=$(id -u):$(id -g)
#   docker compose -f deploy/container/compose.yaml up -d
#   docker compose -f deploy/container/compose.yaml run --rm load      # results in edge/results
#   docker compose -f deploy/container/compose.yaml down
#
# Every container mounts all of EDGE, including every replica's private key. On separate machines, each replica gets
# only its own directory; see docs/operations/deployment.md.
x-node: &node
  image: edgebft
  user: ${OWNER:?the user and group that made the cluster, as in 1000:1000}
  volumes: ["${EDGE:?the directory of the cluster, as an absolute path}:/edge"]

services:
  replica-0: &replica
    <<: *node
    command: [--config, /edge/replica-0/node.yaml]
    healthcheck: &health
      test: [CMD, /edgebftd, --check, --config, /edge/replica-0/node.yaml]
      interval: 5s
      timeout: 5s
      retries: 12
    # Also restarts after a reboot. A restart does not fix exit code 78; the log gives the cause.
    restart: unless-stopped
    mem_limit: ${MEMORY:-512m} # per replica; see docs/operations/memory.md
    cap_drop: [ALL]
    read_only: true
  replica-1:
    <<: *replica
    command: [--config, /edge/replica-1/node.yaml]
    healthcheck: {<<: *health, test: [CMD, /edgebftd, --check, --config, /edge/replica-1/node.yaml]}
  replica-2:
    <<: *replica
    command: [--config, /edge/replica-2/node.yaml]
    healthcheck: {<<: *health, test: [CMD, /edgebftd, --check, --config, /edge/replica-2/node.yaml]}
  replica-3:
    <<: *replica
    command: [--config, /edge/replica-3/node.yaml]
    healthcheck: {<<: *health, test: [CMD, /edgebftd, --check, --config, /edge/replica-3/node.yaml]}
  load:
    <<: *node
    profiles: [load]
    entrypoint: [/edgebft, load, /edge, --results, /edge/results]
    command: [--duration, 10s]
