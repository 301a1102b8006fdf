// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRerunsConfirmTheScarceResource(t *testing.T) {
	const (
		single = "protocol: quorum, f: 0, clients: 8, options: {delta: 1s}"
		near   = "within: {rtt: {median: 200us}}, "
	)
	for name, c := range map[string]struct {
		want, scenario, topology string
		costs                    costs
	}{
		"slow core": {"cpu", single, roundNumberTopology, slowApply},
		"slow disk": {
			"disk", single, near + unlimitedLinksYAML + "places: [{name: a, link: l}]",
			costs{logRecord: 10 * millisecond},
		},
		"thin link": {"link", single, near + "links: {l: {up: 200kbit/s, down: 200kbit/s}}, places: [{name: a, link: l}]", zeroCosts},
		"slow channel": {
			"channel", single + ", client_hosts: 1, workload: {request_bytes: 500B}",
			near + unlimitedLinksYAML + "channels: {c: {rate: 1Mbit/s}}, places: [{name: a, link: l, channel: c}]", zeroCosts,
		},
		"one slot": {
			"window", "protocol: xpaxos, clients: 8, options: {batch_max: 1, pipeline: 1}",
			roundNumberTopology, zeroCosts,
		},
		"gateway":    {"window", single + ", gateways: {count: 1, batch: 1}", roundNumberTopology, zeroCosts},
		"one client": {"clients", "protocol: xpaxos, clients: 1", roundNumberTopology, roundNumberCosts},
		"low rate":   {"clients", "protocol: xpaxos, clients: 8, workload: {kind: open, rate: 20/s, arrivals: constant}", roundNumberTopology, roundNumberCosts},
		// The core is saturated, but the disk has only 10 % spare capacity, so neither alone is the bottleneck.
		"two limits": {"", "protocol: quorum, f: 0, clients: 32, options: {delta: 1s}", roundNumberTopology, costs{apply: 10 * millisecond, logRecord: 9 * millisecond}},
	} {
		t.Run(name, func(t *testing.T) {
			text := "{explain: bottleneck, window: {warmup: 500ms, measure: 2s}, " + c.scenario + ", " + writeModelFiles(t, c.topology, c.costs) + "}"
			r := simulate(t, text, Options{}).Result
			require.Equal(t, c.want, r.Bottleneck.Resource, "%+v", r.Bottleneck)
			require.LessOrEqual(t, r.Validity.BottleneckPermille, 1000)
			for _, rerun := range r.Bottleneck.Reruns {
				require.Empty(t, rerun.Error)
			}
			if c.want != "" {
				require.InDelta(t, 2, r.Bottleneck.Reruns[0].GoodputRatio.Float(), 0.15)
			}
		})
	}
}
