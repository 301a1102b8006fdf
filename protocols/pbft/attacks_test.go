// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

// Each attack breaks a protocol rule, which checkers detect if they treat the attacker as correct. The correct replicas
// tolerate it.
func TestAttacksBreakRulesButAreTolerated(t *testing.T) {
	const ms = time.Millisecond
	for _, a := range Attacks() {
		t.Run(a.Name, func(t *testing.T) {
			exposed := 0
			for seed := range 8 {
				byzantine := protocols.NodeID(seed % 2)
				options, err := protocols.ResolveOptions(Options(), nil)
				require.NoError(t, err)
				o, err := protocols.ResolveOptions(a.Options, nil)
				require.NoError(t, err)
				c := &protocols.Config{Cluster: 7, Self: byzantine, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options}
				only := func(id protocols.NodeID) bool { return id == byzantine }
				watch := append(observers(c, only), observe.New(observe.Config{N: 4, Correct: only}))
				w := newSimCluster(t, clusterSetup{
					n: 4, f: 1, clients: 2, opsPerClient: 20, seed: uint64(seed), options: fastOptions(),
					adversaries: map[protocols.NodeID]protocols.Adversary{byzantine: a.New(c, o, protocols.Group{byzantine})},
					config: func(cfg *netsim.Config) {
						for _, x := range watch {
							cfg.Observers = append(cfg.Observers, mutedObserver{x.(protocols.SendObserver)})
						}
						cfg.Observers = append(cfg.Observers, observers(c, func(id protocols.NodeID) bool { return id != byzantine })...)
						for i := range 3 { // force view changes
							cfg.Faults = append(cfg.Faults, netsim.Fault{
								Kind: netsim.FaultPartition, At: protocols.Time(time.Duration(20+150*i) * ms), For: 100 * ms, Nodes: []protocols.NodeID{protocols.NodeID(2 * i % 4)},
							})
						}
					},
				})
				w.finish(t, time.Minute)
				for _, x := range watch {
					exposed += len(x.Finish(w.Sim.Now()))
				}
			}
			require.NotZero(t, exposed)
		})
	}
}

// mutedObserver wraps an observer so that it neither stops the run nor reports violations.
type mutedObserver struct{ protocols.SendObserver }

func (mutedObserver) Finish(protocols.Time) []protocols.Violation { return nil }
