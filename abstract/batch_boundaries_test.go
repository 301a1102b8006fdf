// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

// coalescingApp accepts blocks of whole batches. If signed is set, each operation waits for a signature check.
type coalescingApp struct {
	protocols.Application
	signed bool
}

func (coalescingApp) CoalescesBlocks() bool { return true }

func (a coalescingApp) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	if a.signed {
		dst = append(dst, protocols.SigCheck{Message: op, Signature: make([]byte, protocols.SignatureSize)})
	}
	return dst
}

func coalescingApps(signed bool) func() protocols.Application {
	return func() protocols.Application { return coalescingApp{micro.New(micro.Config{ReplyBytes: 8}), signed} }
}

// startCertifyingReplica starts a replica whose first three instances are Chain, and executes batches of these sizes.
func startCertifyingReplica(t *testing.T, sizes ...int) *scriptedReplica {
	r := startReplica(t, func(r *scriptedReplica) {
		k := chain.Kind(0)
		r.entry = abstract.Compose("chains", "", "", k, k, k, backup.Over(pbft.Protocol(), backup.DefaultQuota))
		r.host, r.config = hostFor(t, &r.entry, 1)
		r.config.Options = r.config.Options.With(map[string]int64{"block": 1, "checkpoint": 100})
		r.config.NewApplication = coalescingApps(true)
	})
	for _, size := range sizes {
		r.Execute(r.nextBatch(size)...)
	}
	return r
}

func (r *scriptedReplica) nextBatch(size int) (batch []*protocols.Request) {
	for i := range uint64(size) {
		batch = append(batch, &requestOf(c0, r.Number(), r.Length()+i+1).Request)
	}
	return batch
}

// confirmHistory has all peers confirm the local history, and returns the resulting votes.
func (r *scriptedReplica) confirmHistory() []*smr.Certify {
	for _, peer := range (nodes{0, 2, 3}) {
		r.deliver(peer, &smr.Confirm{Term: r.Number(), Position: r.Length(), History: r.History()})
	}
	return slices.Compact(scripted.Sent[*smr.Certify](r.host))
}

func (r *scriptedReplica) stoppedHistory() abstract.History {
	r.Stop(abstract.Panicked)
	r.host.Advance(r.Replica, time.Millisecond)
	return scripted.Sent[*abstract.Abort](r.host)[0].History
}

func blockEnds(votes []*smr.Certify) (ends []uint64) {
	for _, m := range votes {
		ends = append(ends, m.Applied)
	}
	return ends
}

func TestAdaptiveBlocksEndWithBatchesAndAtCheckpoints(t *testing.T) {
	r := startCertifyingReplica(t, 3, 1, 70, 30)
	require.Equal(t, []uint64{3, 4, 68, 74, 100, 104}, blockEnds(r.confirmHistory()))
}

// Replicas of earlier releases, which may be peers under switching=doubling, know no batch boundaries.
func TestDoublingCertifiesSingleRequests(t *testing.T) {
	r := startCertifyingReplica(t, 3)
	require.Equal(t, startCertifyingReplica(t, 1, 1, 1).History(), r.History())
	require.Equal(t, []uint64{1, 2, 3}, blockEnds(r.confirmHistory()))
}

func TestAdaptiveBlocksFollowTheInitHistory(t *testing.T) {
	for name, c := range map[string]struct{ local, init []int }{
		"missed":                  {nil, []int{3, 2}},
		"shortened":               {[]int{2, 5}, []int{2, 3}},
		"extended":                {[]int{2, 3}, []int{2, 5}},
		"split":                   {[]int{6}, []int{2, 4}},
		"merged":                  {[]int{2, 4}, []int{6}},
		"extended after a block":  {[]int{64}, []int{66}},
		"shortened to full block": {[]int{66}, []int{64, 2}},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/restart=", restart), func(t *testing.T) {
				r, peer := startCertifyingReplica(t, c.local...), startCertifyingReplica(t, c.init...)
				want, bodies := peer.confirmHistory(), new(abstract.Fetched)
				for i := range peer.Length() {
					bodies.Requests = append(bodies.Requests, requestOf(c0, 1, i+1).Request)
				}
				r.deliver(0, hereWithProof(2, peer.stoppedHistory()))
				if r.deliver(0, bodies); restart {
					r.restart()
				}
				require.EqualValues(t, 2, r.Number())
				require.Equal(t, want, r.confirmHistory())
			})
		}
	}
}

// A peer whose batch ends earlier would sign a block that a later history can extend.
func TestAdaptiveReplicaConfirmsNoPositionInsideABatch(t *testing.T) {
	for position, confirms := range map[uint64]int{2: 0, 3: 1} {
		host := startCertifyingReplica(t, 3, 2).deliver(0, &smr.Confirm{Term: 1, Position: position, Ask: true})
		require.Len(t, scripted.Sent[*smr.Confirm](host), confirms)
	}
}

func TestAdaptiveSummaryKeepsBatchBoundaries(t *testing.T) {
	r := startCertifyingReplica(t, 103, 6)
	r.Append(r.nextBatch(2), nil)
	r.Append(r.nextBatch(4), nil)
	history := r.confirmCheckpoint().History()
	boot := r.host.Crash()
	require.True(t, slices.ContainsFunc(boot.Records, func(record protocols.Record) bool {
		s, ok := record.Message.(*abstract.Summary)
		return ok && s.History.Last().Position+uint64(len(s.Bodies)) == r.Length() // includes the unexecuted batches
	}))
	r.boot(boot)
	require.Equal(t, history, r.History())
	require.Equal(t, []uint64{103, 109, 111, 115}, blockEnds(r.confirmHistory()))
}

// compareVotes returns a tap that requires all replicas, in all incarnations, to sign the same block at each position.
func compareVotes(t *testing.T, blocks map[uint64]protocols.Digest) hook {
	return func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if vote, ok := m.(*smr.Certify); ok {
			if block, ok := blocks[vote.Applied]; ok && block != vote.Block {
				t.Errorf("replica %d signs another block at %d", env.Self(), vote.Applied)
			}
			blocks[vote.Applied] = vote.Block
		}
		return m
	}
}

// The reader checks that the blocks have no gap or overlap, and lead to the certified roots.
func TestAdaptiveBlocksAgreeUnderFaults(t *testing.T) {
	for seed := range testenv.Size[uint64](20, 100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 56))
			entry := []protocols.Entry{aliph(), azyzzyva(), quorumBackup(), chainBackup()}[seed%4]
			blocks := make(map[uint64]protocols.Digest)
			tap := compareVotes(t, blocks)
			crash := cluster.Crash(time.Duration(1+r.IntN(120))*hop, time.Duration(1+r.IntN(200))*hop,
				protocols.NodeID(r.IntN(4)))
			var byzantine adversaries
			var faults []netsim.Fault
			switch seed / 4 % 5 {
			case 1:
				faults = append(faults, crash)
			case 2:
				crash.Wipe = true
				faults = append(faults, crash)
			case 3:
				crash.Nodes = protocols.Replicas(4)
				faults = append(faults, crash)
			case 4:
				attacks := slices.Concat(adversary.All(entry.Messages()), entry.Attacks)
				attacks = slices.DeleteFunc(attacks, func(a protocols.Attack) bool { return a.Copies > 1 })
				a := attacks[r.IntN(len(attacks))]
				options, err := protocols.ResolveOptions(a.Options, nil)
				require.NoError(t, err)
				c := &protocols.Config{Cluster: 7, N: 4, F: 1, Replicas: protocols.Replicas(4)}
				byzantine = adversaries{0: a.New(c, options, protocols.Group{0})}
				t.Log(a.Name)
			}
			w := newTestCluster(t, setup{
				Entry: entry, Seed: seed, Clients: 12, PerClient: 25, Liars: byzantine,
				Taps:    adversaries{0: tap, 1: tap, 2: tap, 3: tap},
				Readers: cluster.AgentsOf(1), App: coalescingApps(r.IntN(2) == 0),
				Options: map[string]int64{
					"block": 1, "certificates": 1024, "checkpoint": 8 + r.Int64N(24), "snapshot_every": 10 + r.Int64N(90),
					"delta": int64(5 * hop), "resend": int64(5 * hop), "client_timeout_max": int64(500 * hop),
					"pbft_pipeline": 1, "pbft_checkpoint": 2 + r.Int64N(8),
				},
				Config: func(c *netsim.Config) { c.Faults = faults },
			})
			reader := w.ReadLate(t, 1, 1, 1)
			require.True(t, w.Answered(t, 10*time.Minute, w.Want()))
			w.Run(t, 10*time.Second)
			w.Finish(t, 0)
			require.EqualValues(t, w.Want(), reader.App.Version())
			require.Contains(t, blocks, uint64(w.Want()))
			if byzantine == nil && faults == nil && entry.Instances[0] != "quorum" {
				require.Less(t, len(blocks), w.Want()*3/4)
			}
		})
	}
}

func TestAdaptiveBackupCertifiesBatches(t *testing.T) {
	w := newTestCluster(t, setup{
		Entry: quorumBackup(), Clients: 24, PerClient: 20, Readers: cluster.AgentsOf(4), App: coalescingApps(false),
		Options: map[string]int64{"block": 1, "certificates": 1024, "pbft_pipeline": 1},
		Config:  func(c *netsim.Config) { c.Faults = []netsim.Fault{cluster.Crash(1, 0, 3)} },
	})
	reader := w.Read(t, 1)[0]
	require.True(t, w.Answered(t, time.Minute, w.Want()))
	w.Run(t, 2*reader.Every+10*hop)
	require.EqualValues(t, w.Want(), reader.After(), "the last block must not wait for more requests")
	require.Less(t, len(reader.Blocks), w.Want()/4)
}
