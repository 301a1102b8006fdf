// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
)

// falseRootSigner is an adversary that validly signs a wrong state root, and sends it ahead of the correct replicas.
type falseRootSigner struct{}

func (falseRootSigner) Env(_ int, inner protocols.Env) protocols.Env    { return falseRootEnv{inner} }
func (falseRootSigner) Node(_ int, inner protocols.Node) protocols.Node { return inner }

type falseRootEnv struct{ protocols.Env }

func (e falseRootEnv) Sub(label string) protocols.Env { return e.Env.Sub(label) }

func (e falseRootEnv) Multicast(to protocols.Group, m protocols.WireMessage) {
	if c, ok := m.(*smr.Certify); ok {
		for ahead := range uint64(10) {
			forged := *c
			forged.Applied += ahead * 10
			forged.Root[0] ^= 1
			forged.Signature = e.Auth().Sign(smr.TagCertify, forged.Digest(e.Auth()))
			e.Env.Multicast(to, &forged)
		}
		return
	}
	e.Env.Multicast(to, m)
}

// certificateObserver records the replicas' certification events and any inconsistencies between them.
type certificateObserver struct {
	roots             map[uint64]protocols.Digest
	eventCounts       map[protocols.NodeID]int
	midBlockTransfers int // state transfers to a position inside a block of 10 requests
	violations        []string
}

func (c *certificateObserver) Observe(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventTransfer && ev.Index%10 != 0 && !ev.Digest.IsZero() {
		c.midBlockTransfers++
	}
	if ev.Kind != protocols.EventProtocol {
		return
	}
	switch ev.Note {
	case "certified":
		c.eventCounts[node]++
		if root, ok := c.roots[ev.Index]; ok && root != ev.Digest {
			c.violations = append(c.violations, fmt.Sprintf("two roots at %d", ev.Index))
		}
		c.roots[ev.Index] = ev.Digest
	case protocols.NoteWrongBlock:
		c.violations = append(c.violations, ev.Note)
	}
}

func (*certificateObserver) Finish(protocols.Time) []protocols.Violation { return nil }

// All correct replicas obtain matching certificates with f+1 valid signatures, despite crashes and Byzantine signers.
func TestReplicasAgreeOnCertificatesUnderFaults(t *testing.T) {
	const n, f, clients, perClient, block, total = 4, 1, 4, 60, 10, 240
	attacked := func(a protocols.Adversary, id protocols.NodeID) func(testing.TB) map[protocols.NodeID]protocols.Adversary {
		return func(testing.TB) map[protocols.NodeID]protocols.Adversary {
			return map[protocols.NodeID]protocols.Adversary{id: a}
		}
	}
	for _, c := range []struct {
		name     string
		config   func(*netsim.Config)
		attack   func(t testing.TB) map[protocols.NodeID]protocols.Adversary
		faulty   protocols.NodeID // the replica whose signatures must not appear, or Nobody
		midBlock bool             // some states are transferred in the middle of a block
	}{
		{name: "no fault", faulty: protocols.Nobody},
		{name: "real cryptography", faulty: protocols.Nobody, config: func(c *netsim.Config) { c.RealCrypto = true }},
		{name: "a silent replica", faulty: 3, attack: func(t testing.TB) map[protocols.NodeID]protocols.Adversary {
			return newAdversaries(t, "silent", n, f, nil, 3)
		}},
		{name: "a crashed replica", faulty: 2, config: withCrash(0, 0, false, 2)},
		{name: "a backup that signs a wrong root", faulty: 1, attack: attacked(falseRootSigner{}, 1)},
		{name: "a primary that signs a wrong root", faulty: 0, attack: attacked(falseRootSigner{}, 0)},
		{name: "a replica with invalid signatures", faulty: 1, attack: attacked(messageRewriter(func(m protocols.WireMessage) protocols.WireMessage {
			if c, ok := m.(*smr.Certify); ok {
				bad := *c
				bad.Signature = append([]byte(nil), c.Signature...)
				bad.Signature[5] ^= 1
				return &bad
			}
			return m
		}), 1)},
		{name: "a restart", faulty: protocols.Nobody, config: withCrash(50*time.Millisecond, 20*time.Millisecond, false, 2)},
		{name: "all restart", faulty: protocols.Nobody, config: withCrash(50*time.Millisecond, 20*time.Millisecond, false, 0, 1, 2, 3)},
		{name: "a restart with an empty disk", faulty: protocols.Nobody, config: withCrash(50*time.Millisecond, 20*time.Millisecond, true, 2)},
		{name: "a long outage of one replica", faulty: protocols.Nobody, midBlock: true, config: withCrash(50*time.Millisecond, 150*time.Millisecond, false, 2)},
	} {
		t.Run(c.name, func(t *testing.T) {
			inside := 0
			for seed := range testenv.Size[uint64](1, 4) {
				seen := &certificateObserver{roots: map[uint64]protocols.Digest{}, eventCounts: map[protocols.NodeID]int{}}
				real := false
				s := clusterSetup{n: n, f: f, clients: clients, opsPerClient: perClient, seed: seed, options: fastOptions(), config: func(cfg *netsim.Config) {
					if c.config != nil {
						c.config(cfg)
					}
					real = cfg.RealCrypto
					cfg.Observers = append(cfg.Observers, seen)
				}}
				s.options["block"] = block
				s.options["snapshot_every"] = 1 + 24*int64(seed%2)
				if c.attack != nil {
					s.adversaries = c.attack(t)
				}
				w := newSimCluster(t, s)
				w.finish(t, time.Minute)
				w.Run(t, 2*time.Second)
				require.Empty(t, seen.violations)
				byApplied := map[uint64]smr.Certificate{}
				for id := range protocols.NodeID(n) {
					if id == c.faulty {
						continue
					}
					require.Equal(t, uint64(total), w.replicas[id].Executor().Executed(), w.describeState())
					last, ok := w.replicas[id].Certificate()
					require.True(t, ok, "seed %d: replica %d: %s", seed, id, w.describeState())
					require.Equal(t, uint64(total), last.Applied, "seed %d: replica %d", seed, id)
					require.Equal(t, w.replicas[id].Executor().Application().Root(), last.Root)
					own, end := w.replicas[id].Executor().Block()
					require.True(t, end)
					require.Equal(t, own, last.Block)
					require.NotZero(t, seen.eventCounts[id])
					kept := w.replicas[id].Certificates()
					require.Equal(t, last, kept[len(kept)-1])
					require.LessOrEqual(t, len(kept), 8)
					for i, cert := range kept {
						require.True(t, i == 0 || kept[i-1].Applied < cert.Applied)
						require.Zero(t, cert.Applied%block)
						require.Equal(t, uint64(cert.Applied)/uint64(block)%16 == 0, cert.State != protocols.Digest{}, "one in sixteen covers the whole state")
						require.Len(t, cert.Signers, f+1)
						require.NotContains(t, cert.Signers, c.faulty)
						if !real {
							verifier := auth.New(auth.NewModelled(7, s.seed+1).Keys(protocols.FirstClient), "", nil)
							require.NoError(t, smr.VerifyCertificate(&cert, verifier, smr.SignedAt(verifier, ""), n, f))
						}
						if other, ok := byApplied[cert.Applied]; ok {
							require.Equal(t, [2]protocols.Digest{other.Block, other.Root}, [2]protocols.Digest{cert.Block, cert.Root})
						}
						byApplied[cert.Applied] = cert
					}
				}
				require.GreaterOrEqual(t, len(byApplied), 8)
				inside += seen.midBlockTransfers
			}
			if testenv.All() {
				require.True(t, inside > 0 || !c.midBlock, "no state was transferred inside a block")
			}
		})
	}
}

// A certificate costs each replica one signature and n-1 messages per block, even if blocks end inside batches. With
// the option block set to 0, it costs nothing.
func TestCertificatesCost(t *testing.T) {
	for _, block := range []int64{0, 5, 7, 60, 61} {
		const n, total = 7, 60
		w := newSimCluster(t, clusterSetup{n: n, f: 2, clients: 4, opsPerClient: total / 4, options: map[string]int64{"block": block, "pipeline": 1}})
		w.finish(t, time.Minute)
		w.Run(t, time.Second)
		blocks := uint64(0)
		if block > 0 {
			blocks = total / uint64(block)
		}
		stats := w.Sim.Stats()
		require.Less(t, stats.Type("PRE-PREPARE").Sent, uint64(total*(n-1)), "batches hold several requests")
		require.Equal(t, n*(n-1)*blocks, stats.Type("CERTIFY").Sent)
		for i := range protocols.NodeID(n) {
			require.Equal(t, blocks, stats.Node(i).Ops[protocols.OpSign])
			require.Equal(t, (n-1)*blocks, stats.Node(i).Ops[protocols.OpVerify])
			last, ok := w.replicas[i].Certificate()
			require.Equal(t, blocks > 0, ok)
			require.Equal(t, blocks*uint64(block), last.Applied)
		}
	}
}
