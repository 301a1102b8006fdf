// SPDX-License-Identifier: Apache-2.0

// Package remote deploys and updates a cluster's replicas on remote machines, and runs experiments on them.
//
// It calls the system's ssh, so agents, jump hosts, hardware keys, ~/.ssh/config and host key checking work as usual.
// A machine needs Linux, systemd, a POSIX shell, and root or passwordless sudo.
//
// [Deploy] first runs read-only checks on all machines and reports all problems together. It then copies only the
// files that changed: the binary for the machine's architecture, the systemd unit and the replica's files. A new
// cluster's private keys are generated on the machines. A running cluster gets a rolling update that waits for each
// replica to catch up. Deploy never modifies a replica's data directory, so every step is idempotent and a failed
// call can be repeated to resume.
//
// [DeployPortals] installs a marketplace's portals in the same way, and [Uninstall] removes everything from a machine.
//
// A [Bench] runs temporary replicas for experiments, without root or systemd. On each machine, a script executes
// commands received over ssh. The script's input closes when the experiments finish or the controlling machine fails.
// The script then stops the replica and removes the replica's files.
//
// All ssh calls to a machine share one connection. The number of calls is still kept low, because starting a shell
// can take a second.
package remote
