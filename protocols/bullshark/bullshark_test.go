// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/test/cluster"
)

// The author of the anchor of round 3 is down, so that round ends by a timeout. The next anchor is in round 5.
func TestDeadAnchor(t *testing.T) {
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{Entry: Protocol(), Plan: []cluster.Shift{{Ops: 2}}, Options: map[string]int64{"client_timeout": int64(5 * time.Second)}, Config: log.With(cluster.Crash(0, 0, 1))})
	w.Finish(t, time.Minute)
	for _, id := range []protocols.NodeID{0, 2, 3} {
		blamed := log.Of(protocols.EventSuspect).At(id)
		require.Len(t, blamed, 1)
		require.EqualValues(t, 1, blamed[0].Peer)
		committed := log.Of(protocols.EventCommitted).At(id)
		require.Equal(t, []uint64{1, 1, 1, 2, 2, 2, 3, 3, 3, 4, 4, 4, 5}, committed.Views()[:13])
		require.Greater(t, committed[1].At, protocols.Time(time.Second))
	}
}

// deliveryOrder feeds a DAG to replica 0, and returns the (round, author) pairs in order of delivery. Each round lists
// the parents of authors 0 to 3; nil means that the author has no header.
func deliveryOrder(t *testing.T, rounds ...[4][]protocols.NodeID) (order [][2]int) {
	var o *Orderer
	var feed cluster.Hook = func(env protocols.Env, _ protocols.NodeID, _ protocols.WireMessage) protocols.WireMessage {
		all := rounds
		rounds = nil
		for i, r := range all {
			for author, parents := range r {
				if parents == nil {
					continue
				}
				c := &Cert{Header: Header{Round: uint64(i + 1), Author: protocols.NodeID(author)}, Acks: kit.Certificate{Signers: []byte{7}}}
				for _, p := range parents {
					(*slots.Set)(&c.Header.Parents).Add(p)
				}
				o.addCertificate(c, c.Header.id(env.Auth()))
			}
			o.commit()
		}
		return nil
	}
	w := cluster.New(t, cluster.Setup{
		Entry: Protocol(), Taps: map[protocols.NodeID]protocols.Adversary{0: feed},
		// The restart makes replica 0 send STATUS, which triggers feed.
		Config: func(c *netsim.Config) { c.Faults = []netsim.Fault{cluster.Crash(cluster.Hop, cluster.Hop, 0)} },
		Replica: func(c *protocols.Config) []protocols.Node {
			own := newOrderer(c)
			if c.Self == 0 {
				o = own
			}
			return []protocols.Node{own.Replica(own)}
		},
	})
	w.Run(t, 3*cluster.Hop)
	for slot := range o.Decided() {
		record, _ := o.Kept(slot + 1)
		h := record.(*Delivered).Vertex.Cert.Header
		order = append(order, [2]int{int(h.Round), int(h.Author)})
	}
	return order
}

// If two headers link to the anchor of round 1, it is committed directly. A replica that sees only one of these links
// commits the anchor later, but at the same position. If only one link exists, the anchor is committed only if the next
// anchor has a path to it.
func TestIndirectCommit(t *testing.T) {
	type round = [4][]protocols.NodeID
	none, low, high := []protocols.NodeID{}, []protocols.NodeID{0, 1, 2}, []protocols.NodeID{1, 2, 3}
	first, last := round{none, none, none, none}, round{low, low, low, nil}

	require.Equal(t, [][2]int{{1, 0}}, deliveryOrder(t, first, round{low, high, high, low}))
	require.Empty(t, deliveryOrder(t, first, round{low, high, high, nil}))
	direct := deliveryOrder(t, first, round{low, high, high, low}, last, last)
	require.Equal(t, [][2]int{{1, 0}, {1, 1}, {1, 2}, {1, 3}, {2, 0}, {2, 1}, {2, 2}, {3, 1}}, direct)
	require.Equal(t, direct, deliveryOrder(t, first, round{low, high, high, nil}, last, last))

	skipped := deliveryOrder(t, first, round{low, high, high, high}, round{high, high, high, nil}, last)
	require.NotContains(t, skipped, [2]int{1, 0})
	require.Contains(t, skipped, [2]int{3, 1})
}

// A replica is partitioned until its rounds have been garbage collected. A request that only this replica received is
// still executed afterwards, exactly once.
func TestAuthorCutOff(t *testing.T) {
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{
		Entry: Protocol(), Plan: []cluster.Shift{{Ops: 1}, {Ops: 60}},
		Options: map[string]int64{"round_timeout": int64(10 * cluster.Hop), "client_timeout": int64(time.Hour), "client_timeout_max": int64(time.Hour), "checkpoint": 8},
		Config:  log.With(netsim.Fault{Kind: netsim.FaultPartition, For: 600 * cluster.Hop, Nodes: protocols.Group{0}, Peers: protocols.Group{1, 2, 3}}),
	})
	w.Finish(t, time.Minute)
	executed := log.Of(protocols.EventExecuted).At(1)
	at := slices.IndexFunc(executed, func(e cluster.Event) bool { return e.Client == protocols.FirstClient })
	committed := slices.DeleteFunc(log.Of(protocols.EventCommitted).At(1), func(e cluster.Event) bool { return e.At > executed[at].At })
	require.Greater(t, committed[len(committed)-1].View, uint64(60))
	require.Len(t, executed, 61)
}

// One slow replica causes no round timeout, whatever its delay, because it creates its anchor even if the round is
// already complete. Its other headers are reached through weak links, so its requests are ordered once, without
// retransmission.
func TestSlowAuthor(t *testing.T) {
	for delay := cluster.Hop / 2; delay < 4*cluster.Hop; delay += cluster.Hop / 2 {
		near, far := topology.Path{Floor: int64(cluster.Hop), Burst: 1}, topology.Path{Floor: int64(cluster.Hop + delay), Burst: 1}
		var log cluster.Events
		w := cluster.New(t, cluster.Setup{Entry: Protocol(), Clients: 4, PerClient: 10, Config: log.Watch, Options: map[string]int64{"linger": 1000}, Topology: &topology.Topology{
			Places: []topology.Place{{Name: "near"}, {Name: "far"}}, Paths: [][]topology.Path{{near, far}, {far, near}}, Replicas: []int{0, 1, 0, 0}, Clients: []int{0},
		}})
		w.Finish(t, time.Minute)
		require.Less(t, w.Samples[len(w.Samples)-1].Finished, protocols.Time(time.Second), "%s", delay)
		if delay < 2*cluster.Hop {
			require.Empty(t, log.Of(protocols.EventDuplicate), "%s", delay)
		}
	}
}

// A Byzantine author gets ACKs from two replicas, sends the certificate only to the third, and falls silent. The third
// replica relays the certificate although it lacks the batch.
func TestCertificateWithoutBatches(t *testing.T) {
	byzantine := cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		switch m := m.(type) {
		case *Batch:
			if to != 1 {
				return m
			}
		case *Header:
			if m.Round == 1 && to != 1 {
				return m
			}
		case *Cert:
			if m.Header.Round == 1 && to == 1 {
				return m
			}
		}
		return nil
	})
	w := cluster.New(t, cluster.Setup{Entry: Protocol(), Clients: 2, PerClient: 1, Liars: map[protocols.NodeID]protocols.Adversary{0: byzantine}})
	w.Finish(t, time.Minute)
}

// A Byzantine author references a nonexistent batch in every header except its anchors. The other replicas wait for
// that author's header in only one round.
func TestLingerIgnoresAnOverdueAuthor(t *testing.T) {
	phantom := cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if h, ok := m.(*Header); ok && h.Round%8 != 7 {
			forged := *h
			forged.Batches = []protocols.Digest{{1}}
			return &forged
		}
		return m
	})
	w := cluster.New(t, cluster.Setup{
		Entry: Protocol(), Clients: 1, PerClient: 10, Liars: map[protocols.NodeID]protocols.Adversary{3: phantom},
	})
	w.Finish(t, time.Minute)
	require.Less(t, time.Duration(w.Samples[9].Finished), 300*cluster.Hop)
}
