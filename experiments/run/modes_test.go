// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// Resolving a scenario must reject the settings that its mode does not support, instead of ignoring them.
func TestModesRefuseWhatTheyCannotDo(t *testing.T) {
	for _, tc := range []struct{ text, want string }{
		{"mode: local, transport: datagram", "real processes talk over TCP"},
		{"mode: local, transport: tcp, loss: 1%", "cannot emulate packet loss"},
		{"mode: local, hosts: [0, 0, 1, 1]", "share this machine"},
		{"mode: local, cores: 2", "the cores of this machine"},
		{"mode: local, adversaries: [{nodes: [0], attack: silent}, {nodes: [c0, g0], attack: replay}], gateways: {}", ""},
		{"mode: local, adversaries: [{nodes: [0], attack: twins}]", "one process of each identity"},
		{"mode: local, protocol: raft, beyond_f: true, adversaries: [{nodes: [0], attack: silent}]", "use their own transport"},
		{"mode: local, gateways: {count: 65}", "each gateway is a process"},
		{"mode: local, gateways: {}, clients: 65, client_hosts: 65", "at most 64, not 65"},
		{"mode: local, gateways: {place: replicas}, faults: [{kind: isolate, at: 1s, nodes: [g1]}]", "name replica 1"},
		{"mode: local, topology: ec2, client_hosts: 16, faults: [{kind: clog, at: 1s, for: 1s, from: [c0]}]", ""},
		{"mode: cluster, gateways: {}", "place: replicas"},
		{"mode: local, trace: {record: full}", "record no trace"},
		{"mode: local, trace: {requests: true}", "in mode: sim only"},
		{"mode: local, faults: [{kind: slow-disk, at: 1s, nodes: [0], fsync: 5ms}]", "can inject crash, pause, partition, isolate, slow-link, clog into real processes, not slow-disk"},
		{"mode: local, faults: [{kind: partition, at: 1s, groups: [[0], [1, 2, 3]], one_way: true}]", "fails in both"},
		{"mode: local, client_hosts: 16, faults: [{kind: clog, at: 1s, for: 1s, from: [c0]}]", "name all 16 of them, or none"},
		{"mode: local, faults: [{kind: isolate, on: {event: new-view}, nodes: [0]}]", "need a fixed time"},
		{"mode: local, faults: [{kind: isolate, at: 1s, for: 2s, nodes: [0]}, {kind: partition, at: 2s, groups: [[0, 1]]}]", "mode local supports one partition at a time, and faults[0] is still active at that time"},
		{"mode: local, faults: [{kind: isolate, at: 3s, nodes: [0]}, {kind: partition, at: 2s, groups: [[0, 1]]}]", "faults[0] is still active at that time"},
		{"mode: local, faults: [{kind: crash, on: {event: new-view}, nodes: [0]}]", "need a fixed time"},
		{"mode: local, faults: [{kind: crash, at: 1s, for: 1s, nodes: [0], disk: torn}]", "keep or wipe the log"},
		{"mode: local, faults: [{kind: crash, at: 1s, for: 1s, nodes: [0]}], fsync: off", "loses its votes"},
		{"mode: local, client_hosts: 16, faults: [{kind: pause, at: 1s, for: 1s, nodes: [c0]}]", "faults apply to replicas"},
		{"mode: local, fsync: sometimes", "always, drill, never, off"},
		{"mode: cluster, topology: ec2", "uses the real network links"},
		{"mode: cluster, topology: lan, cores: 2", "the cores of their machines"},
		{"mode: cluster, hosts: [0, 0, 1, 1]", "a machine of its own"},
		{"mode: cluster, gossip: {nodes: 12, updates: 5, expiry: 5}", "this machine only"},
		{"mode: cluster, faults: [{kind: isolate, at: 1s, for: 1s, nodes: [0]}]", "crash and pause, not isolate"},
		{"mode: cluster, adversaries: [{nodes: [0], attack: silent}]", "Byzantine replicas are not allowed"},
		{"mode: cluster, faults: [{kind: crash, at: 1s, for: 1s, nodes: [primary], disk: wipe}, {kind: pause, at: 1s, for: 1s, nodes: [1]}]", ""},
		{"mode: sim, fsync: never", "fsync is a policy of real processes"},
		{"mode: local", ""},
		{"mode: local, topology: ec2", ""},
		{"mode: local, faults: [{kind: isolate, at: 1s, for: 1s, nodes: [primary]}, {kind: partition, at: 2s, for: 1s, groups: [[0, 1], [2, 3]]}, {kind: slow-link, at: 1s, delay: 5ms}]", ""},
		{"mode: local, topology: lan, transport: tcp, costs: none, placement: shared, fsync: off", ""},
		{"mode: local, faults: [{kind: crash, at: 1s, for: 1s, nodes: [primary], disk: wipe}, {kind: pause, at: 1s, for: 1s, nodes: [1]}]", ""},
	} {
		t.Run(tc.text, func(t *testing.T) {
			if !strings.Contains(tc.text, "protocol") {
				tc.text += ", protocol: pbft"
			}
			s, err := scenario.Parse("test.yaml", []byte("{"+tc.text+"}"))
			if err == nil {
				err = s.Resolve(Catalog())
			}
			if tc.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, tc.want)
			require.ErrorContains(t, err, "test.yaml:1:", "the error gives the position")
		})
	}
}

// Sim rejects scenarios of other modes, so that simulated results are never labelled as results of real processes.
func TestSimulatorRunsModeSimOnly(t *testing.T) {
	s, err := scenario.Parse("test.yaml", []byte("{protocol: pbft, mode: local}"))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(Catalog()))
	_, err = Sim(context.Background(), Catalog(), s, Options{})
	require.ErrorContains(t, err, "the scenario has mode local")
}
