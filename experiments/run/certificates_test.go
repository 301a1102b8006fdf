// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestCertifyingABlockTakesALinearNumberOfMessages(t *testing.T) {
	testenv.Slow(t)
	types := []string{"CONFIRM", "CERTIFY", "WANT-VOTES", "CERTIFICATE", "CONFIRM-VECTOR", "FORWARDED-CONFIRMS"}
	for _, protocol := range []string{"quorum", "chain", "xpaxos"} {
		r := simulatePortals(t, "protocol="+protocol, "n=31", "clients=1", "client_hosts=1", "explain=latency",
			"workload={app: savs, options: {start: steady}}", "window={warmup: 3s, measure: 10s}")
		var messages float64
		for _, row := range r.Traffic {
			if slices.Contains(types, row.Type) {
				messages += row.MsgsPerReq.Float()
			}
		}
		require.Positive(t, messages, protocol)
		require.Less(t, messages, 8.0*31, protocol)
	}
}

func TestForwarderIsDerivedOnlyForLargeClustersOnASharedChannel(t *testing.T) {
	for keys, want := range map[string]string{
		"n: 16, topology: site-2.4ghz, options: {block: 1}":                    "16",
		"n: 16, topology: site-2.4ghz, gateways: {count: 1, mode: portal}":     "16",
		"n: 13, topology: site-2.4ghz, options: {block: 1}":                    "",
		"n: 16, topology: site-2.4ghz":                                         "",
		"n: 16, topology: site-wired, options: {block: 1}":                     "",
		"n: 16, topology: wan, options: {block: 1}":                            "",
		"n: 16, topology: site-2.4ghz, options: {block: 1}, timing: fixed":     "",
		"n: 16, topology: site-2.4ghz, options: {block: 1, forwarder_from: 0}": "",
	} {
		s, err := scenario.Parse("test", []byte("{protocol: quorum, workload: {app: savs}, "+keys+"}"))
		require.NoError(t, err)
		require.NoError(t, s.Resolve(Catalog()))
		require.Equal(t, want, s.Derived()["options.forwarder_from"], keys)
	}
}

// The first burst of bundles fills the link of the portal's replica, whose pongs then arrive after the crash detection.
func TestQuorumDoesNotSuspectTheReplicaBehindItsPortalsBundles(t *testing.T) {
	testenv.Slow(t)
	for _, n := range []int{13, 31} {
		r := simulatePortals(t, "protocol=quorum", fmt.Sprint("n=", n), "topology=lan-25mbit", "clients=1024", "client_hosts=64",
			"workload={app: savs, options: {start: steady}}", "window={warmup: 0s, measure: 3s}", "seed=1")
		require.Empty(t, r.Switches)
	}
}

// The last replica is the forwarder of Quorum and Chain, and a passive replica of XPaxos. All distribute certificates.
func TestCrashOfAForwarderOrDistributorTimesOutNoRequest(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos"} {
		crash := []string{
			"protocol=" + protocol, "n=16", "clients=256", "client_hosts=64", "workload={app: savs, options: {start: steady}}",
			"window={warmup: 5s, measure: 20s}", "faults=[{kind: crash, nodes: [15], at: 12s}]",
		}
		r := simulatePortals(t, crash...)
		require.Positive(t, r.Committed, protocol)
		require.Zero(t, r.TimedOut, protocol)
		if protocol == "quorum" || protocol == "chain" {
			direct := simulatePortals(t, append(crash, "options.forwarder_from=0")...)
			require.Less(t, r.LongestOutageMS.Float(), 1.25*direct.LongestOutageMS.Float(), protocol)
		}
	}
}
