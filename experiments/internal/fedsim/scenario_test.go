// SPDX-License-Identifier: Apache-2.0

package fedsim_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
)

func TestRecordedScenarioHasSameLedgers(t *testing.T) {
	for _, key := range []string{
		"federation={}",
		"federation={remote: 0%, uplink: {loss_ppm: 0}, hub: {protocol: rbft, topology: wan, portals: 4}}",
		"federation.groups=[{sites: [2], f: 2, topology: 4g, adversaries: [{nodes: [1], attack: equivocate}]}]",
		"federation.one_cluster=portals",
		"federation.one_cluster=direct",
		"membership={changes: [{at: 1s, join: [4], leave: [0]}]}",
		"gateways={count: 4, delay: 50ms}",
	} {
		s, err := resolve("{protocol: chain, topology: site-wired, federation: {}}", key)
		require.NoError(t, err, key)
		text, err := json.Marshal(s)
		require.NoError(t, err)
		for _, overrides := range [][]string{nil, {scenario.AsRecorded}} {
			again, err := resolve(string(text), overrides...)
			require.NoError(t, err, key)
			require.Equal(t, s.ID(), again.ID(), key)
			for i, l := range s.Ledgers() {
				require.Equal(t, l.ID(), again.Ledgers()[i].ID(), key)
			}
		}
	}
}

func TestBadKeysAreRefused(t *testing.T) {
	for key, message := range map[string]string{
		"federation.site=3":                `did you mean "sites"`,
		"federation.sites=0":               "the minimum is 1",
		"federation.hub.protocol=chian":    `federation.hub.protocol: unknown protocol "chian"`,
		"federation.hub.options.detla=1s":  "federation.hub.options.detla: unknown option",
		"federation.hub.topology=./a.yaml": "only the top-level topology can be a file",
		"federation.uplink.up=12Mbit":      "is not a constant rate",
		"federation.uplink.rtt.p99=1ms":    "federation.uplink.rtt",
		"federation.groups=[{f: 2}]":       "a group needs sites",
		"federation.outages=[{at: 1h}]":    "is not before the end of the load",
		"workload={app: kv}":               "marketplace",
		"federation.hub.protocol=raft":     "federation.hub.protocol: ",
		"mode=local":                       "needs mode: sim",
		"mode=cluster":                     "needs mode: sim",
		"portals=0":                        "portals relay",
		"trace.requests=true":              "does not support",

		"federation.outages=[{sites: [3]}]":                 "the sites are 1 to 2",
		"federation.groups=[{sites: [1]}, {sites: [1]}]":    "site 1 is listed twice",
		"federation.hub.faults=[{kind: crash, nodes: [9]}]": "federation.hub.faults[0].nodes",
	} {
		t.Run(key, func(t *testing.T) {
			_, err := resolve(smallFederation, key)
			require.ErrorContains(t, err, message)
		})
	}
}
