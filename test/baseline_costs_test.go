// SPDX-License-Identifier: Apache-2.0

package test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/bullshark"
	"github.com/edgebft/edgebft/protocols/hotstuff"
	"github.com/edgebft/edgebft/protocols/prime"
	"github.com/edgebft/edgebft/protocols/spinning"
	"github.com/edgebft/edgebft/protocols/tendermint"
	"github.com/edgebft/edgebft/test/cluster"
)

// protocolCosts holds the replicas' message and signature counts from the simulator.
type protocolCosts struct {
	sentByType                            map[string]int // messages by type
	signaturesCreated, signaturesVerified int            // signatures; excludes the verification of client requests
}

func costsOf(w *cluster.World) protocolCosts {
	st, b := w.Sim.Stats(), protocolCosts{sentByType: map[string]int{}}
	for _, x := range st.Types {
		if x.Sent > 0 && x.Name != "REQUEST" && x.Name != "REPLY" {
			b.sentByType[x.Name] = int(x.Sent)
		}
	}
	for _, x := range st.Nodes {
		if x.ID.IsReplica() {
			b.signaturesCreated += int(x.Ops[protocols.OpSign])
			b.signaturesVerified += int(x.Ops[protocols.OpVerify]) - len(w.Samples)
		}
	}
	return b
}

// The costs of one request in an idle cluster match the analytical values. Delays are counted from the first message
// between replicas until the last replica executes the request.
func TestCostsOfBaselines(t *testing.T) {
	for _, f := range []int{1, 5} {
		n, q := 3*f+1, 2*f+1
		// In a chain of k blocks, the first carries no quorum certificate (QC), and the QC for the last is not sent. A
		// collector verifies q-1 votes, because it need not verify its own.
		chained := func(k int) protocolCosts {
			return protocolCosts{map[string]int{"PROPOSE": k * (n - 1), "VOTE": k * (n - 1)}, k * (n + 1), k*(n-1) + (k-1)*(n-1)*q + k*(q-1)}
		}
		m := map[int]int{4: 2, 16: 4}[n] // the number of inner nodes in Kauri's tree
		all := n * (n - 1)
		for _, c := range []struct {
			entry   protocols.Entry
			options map[string]int64
			delays  int
			want    protocolCosts
		}{
			{hotstuff.HotStuff(), nil, 7, chained(4)},
			{hotstuff.Jolteon(), nil, 5, chained(3)},
			{tendermint.Protocol(), nil, 3, protocolCosts{map[string]int{"PROPOSAL": n - 1, "PREVOTE": all, "PRECOMMIT": all}, 2*n + 1, n - 1 + 2*n*(q-1)}},
			{spinning.Protocol(), nil, 3, protocolCosts{map[string]int{"PRE-PREPARE": n - 1, "PREPARE": all, "COMMIT": all}, 2 * n, 2 * n * (q - 1)}},
			{hotstuff.Kauri(), nil, 14, protocolCosts{sentByType: map[string]int{"PROPOSE": 4 * m, "FORWARD": 4 * (n - 1 - m), "VOTE": 4 * (n - 1 - m), "AGGREGATE": 4 * m}, signaturesCreated: 4 * (n + 1)}},
			{prime.Protocol(), nil, 6, protocolCosts{sentByType: map[string]int{
				"PO-REQUEST": n - 1, "PO-ACK": all - (n - 1), "PO-SUMMARY": all, "PRE-PREPARE": n - 1, "PREPARE": all, "COMMIT": all,
			}, signaturesCreated: 4 * n, signaturesVerified: 3*n*(q-1) + all}}, // a quorum of PO-ACKs, of PREPAREs and of COMMITs, and every summary
		} {
			t.Run(fmt.Sprintf("%s/n=%d", c.entry.Name, n), func(t *testing.T) {
				var log cluster.Events
				w := cluster.New(t, cluster.Setup{Entry: c.entry, F: f, Clients: 1, PerClient: 1, Options: c.options, Config: log.Watch})
				w.Run(t, time.Minute)
				w.Finish(t, 0)
				executed := log.Of(protocols.EventExecuted)
				require.Len(t, executed, n)
				require.Equal(t, time.Duration(1+c.delays)*cluster.Hop, time.Duration(executed[n-1].At).Round(cluster.Hop), "the client request adds one delay")
				got := costsOf(w)
				if c.entry.Name == "kauri" { // the counts depend on the position in the tree; see TestCostsOfKauri
					got.signaturesVerified = 0
				}
				require.Equal(t, c.want, got, "the costs must match, with no further messages")
			})
		}
	}
}

// With BLS, a Kauri leaf verifies the root's signature and the QC, regardless of n, and an inner node also verifies the
// aggregate of its children's votes. With Ed25519, a QC costs q verifications and each child's vote one. The root
// verifies the inner nodes' aggregates until it has a quorum.
func TestCostsOfKauri(t *testing.T) {
	const blocks = 4 // blocks needed for one request; the first carries no QC
	for _, c := range []struct{ f, m, children int }{{2, 2, 2}, {10, 5, 5}} {
		n, q := 3*c.f+1, 2*c.f+1
		// the number of vote aggregates that the root needs for a quorum, besides its own vote
		sums := (q - 1 + c.children) / (c.children + 1)
		for votes, want := range []struct {
			name              string
			root, inner, leaf int
		}{
			{"ed25519", blocks * sums * (c.children + 1), blocks*(1+c.children) + (blocks-1)*q, blocks + (blocks-1)*q},
			{"bls", blocks * sums, 2*blocks + blocks - 1, blocks + blocks - 1},
		} {
			t.Run(fmt.Sprintf("%s/n=%d", want.name, n), func(t *testing.T) {
				w := cluster.New(t, cluster.Setup{Entry: hotstuff.Kauri(), F: c.f, Clients: 1, PerClient: 1, Options: map[string]int64{"votes": int64(votes), "fanout": int64(c.m)}})
				w.Run(t, time.Minute)
				w.Finish(t, 0)
				checked := make([]int, n)
				for _, x := range w.Sim.Stats().Nodes {
					if x.ID.IsReplica() {
						checked[x.ID] = int(x.Ops[protocols.OpVerify]) - 1 // exclude the client request's signature
					}
				}
				require.Equal(t, slices.Concat([]int{want.root}, slices.Repeat([]int{want.inner}, c.m), slices.Repeat([]int{want.leaf}, n-1-c.m)), checked)
			})
		}
	}
}

// Under load, a chained protocol produces a block every two message delays, and Tendermint decides a height every three
// message delays.
func TestCostsUnderLoad(t *testing.T) {
	for _, c := range []struct {
		entry  protocols.Entry
		delays int
	}{{hotstuff.HotStuff(), 2}, {hotstuff.Jolteon(), 2}, {tendermint.Protocol(), 3}} {
		t.Run(c.entry.Name, func(t *testing.T) {
			const requests = 12
			var proposed []protocols.Time
			var last protocols.WireMessage
			tap := cluster.Hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if tag := m.Tag(); (tag == hotstuff.TagPropose || tag == tendermint.TagProposal) && m != last {
					proposed, last = append(proposed, env.Now()), m
				}
				return m
			})
			w := cluster.New(t, cluster.Setup{
				Entry: c.entry, Clients: requests, PerClient: 1, Options: map[string]int64{"batch_max": 1},
				Taps: map[protocols.NodeID]protocols.Adversary{0: tap, 1: tap, 2: tap, 3: tap},
			})
			w.Finish(t, time.Minute)
			require.GreaterOrEqual(t, len(proposed), requests)
			for i, at := range proposed[1:] {
				require.Equal(t, time.Duration(c.delays)*cluster.Hop, at.Sub(proposed[i]).Round(cluster.Hop), "after proposal %d", i+1)
			}
		})
	}
}

// A round of Bullshark takes three message delays and 3n(n-1) messages. An anchor is committed after six delays.
func TestCostsOfBullshark(t *testing.T) {
	for _, f := range []int{1, 5} {
		n, q := 3*f+1, 2*f+1
		// maps each round to the time at which the observed replica sent its header
		roundStart := map[uint64]protocols.Time{}
		tap := cluster.Hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if h, ok := m.(*bullshark.Header); ok {
				roundStart[h.Round] = env.Now()
			}
			return m
		})
		var log cluster.Events
		w := cluster.New(t, cluster.Setup{
			Entry: bullshark.Protocol(), F: f, Clients: 3, PerClient: 3, Taps: map[protocols.NodeID]protocols.Adversary{1: tap},
			Config: func(c *netsim.Config) { log.Watch(c) },
		})
		w.Run(t, time.Minute)
		w.Finish(t, 0)
		const anchor = 3 // a round in which replica 1 proposes the anchor (the leader's vertex)
		require.Equal(t, 3*cluster.Hop, roundStart[anchor+1].Sub(roundStart[anchor]).Round(cluster.Hop))
		first := map[protocols.NodeID]protocols.Time{}
		for _, e := range log.Of(protocols.EventCommitted) {
			if _, ok := first[e.Node]; !ok && e.View == anchor {
				first[e.Node] = e.At
				require.Equal(t, 6*cluster.Hop, e.At.Sub(roundStart[anchor]).Round(cluster.Hop))
			}
		}
		require.Len(t, first, n)
		b, rounds := costsOf(w), len(roundStart)
		require.Equal(t, rounds*n*(n-1), b.sentByType["HEADER"])
		require.Equal(t, rounds*n*(n-1), b.sentByType["CERT"])
		require.LessOrEqual(t, b.sentByType["ACK"], rounds*n*(n-1), "no ACK for a header that is certified before its parents arrive")
		require.Len(t, b.sentByType, 4, "the only other type is BATCH: %v", b.sentByType)
		require.InDelta(t, rounds*n*(n-1+q-1+(n-1)*q), b.signaturesVerified, 0)
	}
}
