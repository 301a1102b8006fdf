// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

// A copy of the state can be taken at any time, despite one faulty replica. The copy is certified, includes every
// request that completed before it was requested, and can seed a new cluster.
func TestCertifiedStateCopySeedsNewCluster(t *testing.T) {
	const perClient, clients = 200, 8
	for _, c := range testenv.Sample([]struct {
		name      string
		begin     time.Duration // when the copy is requested
		config    func(*netsim.Config)
		adversary protocols.Adversary // runs on replica 3, from which the state is fetched first
		refused   int                 // copies whose state does not match the certificate
	}{
		{name: "under load", begin: 30 * time.Millisecond},
		{name: "idle cluster", begin: 20 * time.Second},
		{name: "a crashed replica", begin: 60 * time.Millisecond, config: withCrash(20*time.Millisecond, 0, false, 3)},
		{name: "f+1 survivors", begin: 20 * time.Second, config: withCrash(19*time.Second, 0, false, 0, 3)},
		{name: "the source replica crashes", begin: 20 * time.Second, config: withCrash(20*time.Second+55*time.Millisecond, 0, false, 3)},
		{name: "a replica that changes states", begin: 30 * time.Millisecond, adversary: messageRewriter(func(m protocols.WireMessage) protocols.WireMessage {
			if s, ok := m.(*smr.StateChunk); ok {
				bad := *s
				bad.Data = append([]byte(nil), s.Data...)
				bad.Data[len(bad.Data)/2] ^= 1
				return &bad
			}
			return m
		}), refused: 1},
		{name: "a replica that signs another state", begin: 20 * time.Second, adversary: messageRewriter(func(m protocols.WireMessage) protocols.WireMessage {
			if s, ok := m.(*smr.Certify); ok {
				bad := *s
				bad.Applied += 1000
				return &bad
			}
			return m
		})},
	}, 1) {
		t.Run(c.name, func(t *testing.T) {
			for seed := range testenv.Size[uint64](1, 3) {
				s := clusterSetup{n: 4, f: 1, clients: clients, opsPerClient: perClient, seed: seed, options: fastOptions(), config: c.config, backupClients: protocols.Group{protocols.FirstAgent}}
				if c.adversary != nil {
					s.adversaries = map[protocols.NodeID]protocols.Adversary{3: c.adversary}
				}
				w := newSimCluster(t, s)
				verifier := auth.New(auth.NewModelled(7, s.seed+1).Keys(protocols.FirstClient), "", nil)
				options, err := protocols.ResolveOptions(Options(), s.options)
				require.NoError(t, err)
				cfg := &protocols.Config{NewApplication: w.App, Options: options}
				refused := 0
				copies := w.Copy(t, c.begin, 3, func(x *cluster.Copy) bool {
					_, err := smr.Revive(verifier, cfg, 1, x.State, x.Certificate.State)
					if err != nil {
						refused++
					}
					return err == nil
				})
				w.Run(t, c.begin)
				answered := len(w.Samples)
				w.finish(t, time.Minute)
				w.Run(t, 100*time.Second)
				require.Len(t, *copies, 1, "seed %d", seed)
				require.Equal(t, c.refused, refused, "seed %d", seed)
				got := (*copies)[0]
				require.NoError(t, smr.VerifyCertificate(&got.Certificate, verifier, smr.SignedAt(verifier, ""), 4, 1))
				require.GreaterOrEqual(t, got.Certificate.Applied, uint64(answered))

				// A simulated client starts its timestamps afresh, so under an old id its requests would count as
				// already executed. The new cluster's client therefore gets an unused id.
				successor := clusterSetup{n: 4, f: 1, seed: seed + 10, options: fastOptions(), clientPlan: make([]cluster.Shift, clients), inheritedState: func() (protocols.State, protocols.Digest, error) {
					return got.State, got.Certificate.State, nil
				}}
				successor.clientPlan = append(successor.clientPlan, cluster.Shift{Ops: 50})
				successor.config = withCrash(20*time.Millisecond, 20*time.Millisecond, seed%2 == 0, 2)
				w = newSimCluster(t, successor)
				// Do not check the invariants with w.finish, because the observers lack the history of the first
				// cluster.
				require.True(t, w.Answered(t, time.Minute, 50))
				w.Run(t, 5*time.Second)
				want, _ := w.replicas[0].Executor().Digest()
				for i := range protocols.NodeID(4) {
					x := w.replicas[i].Executor()
					digest, _ := x.Digest()
					require.Equal(t, want, digest)
					require.Equal(t, got.Certificate.Applied+50, x.Executed())
					require.Equal(t, got.Certificate.Applied+50, x.Application().Version())
				}
			}
		})
	}
}
