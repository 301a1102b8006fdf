// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"container/heap"
	"sort"
	"testing"
	"time"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
)

// The reference is a second, naive simulation of the cost chain: one event for
// every stage of every message (CPU done, NIC done, packet arrives, reception
// done), servers with explicit queues. The kernel's one or two events per
// message must give the same completion times.

type referenceEvent struct {
	at          int64
	creationSeq uint64 // creation order, which breaks ties
	action      func()
}

type referenceEventHeap []referenceEvent

func (h referenceEventHeap) Len() int { return len(h) }
func (h referenceEventHeap) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].creationSeq < h[j].creationSeq
}
func (h referenceEventHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *referenceEventHeap) Push(x any)   { *h = append(*h, x.(referenceEvent)) }
func (h *referenceEventHeap) Pop() any {
	x := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return x
}

type referenceSim struct {
	events      referenceEventHeap
	creationSeq uint64
	now         int64
}

func (r *referenceSim) schedule(at int64, do func()) {
	r.creationSeq++
	heap.Push(&r.events, referenceEvent{at, r.creationSeq, do})
}

func (r *referenceSim) run() {
	for len(r.events) > 0 {
		e := heap.Pop(&r.events).(referenceEvent)
		r.now = e.at
		e.action()
	}
}

// referenceServer is a FIFO server. When a job starts, it returns its end time and a function to call at that time.
type referenceServer struct {
	sim   *referenceSim
	busy  bool
	queue []func(start int64) (end int64, then func())
}

func (s *referenceServer) add(job func(int64) (int64, func())) {
	s.queue = append(s.queue, job)
	s.startNext()
}

func (s *referenceServer) startNext() {
	if s.busy || len(s.queue) == 0 {
		return
	}
	job := s.queue[0]
	s.queue = s.queue[1:]
	s.busy = true
	end, then := job(s.sim.now)
	s.sim.schedule(end, func() {
		s.busy = false
		if then != nil {
			then()
		}
		s.startNext()
	})
}

// responsesTo returns the messages that a node sends in response to a message. It is deterministic, and sensitive to
// the order of arrival.
func responsesTo(self int, count int, seq uint64, n int) (to []int, sizes []int, next []uint64) {
	u := mix64(seq ^ uint64(self)<<40 ^ uint64(count)<<20)
	if seq&0xff == 0 {
		return nil, nil, nil
	}
	k := 1
	if u%10 == 0 {
		k = 2
	} else if u%10 == 1 {
		k = 0
	}
	for i := range k {
		v := mix64(u + uint64(i))
		to = append(to, (self+1+int(v%uint64(n-1)))%n)
		sizes = append(sizes, int(mix64(v)%3000))
		next = append(next, (mix64(v+1)&^0xff)|(seq&0xff-1))
	}
	return to, sizes, next
}

type handledMessage struct {
	node int
	at   int64
	seq  uint64
}

const (
	referenceNodeCount       = 6
	referenceLinkRate        = int64(25e9) // serialisation times have a fractional part
	referenceInitialMessages = 15
)

var referenceProfile = &profile.Profile{
	StepBase: 1_234_567, Send: profile.IO{Flush: 700_001, Message: 33_333, Byte: 123},
	Recv: profile.IO{Flush: 400_007, Message: 55_555, Byte: 77},
}

// Every completion time must match the reference. Programs in which two messages reach one NIC in the same nanosecond
// are skipped, because either message may be first.
func TestCostModelMatchesReferenceSimulation(t *testing.T) {
	run := func(mode Mode, variant uint64) []handledMessage {
		var got []handledMessage
		s := newTestSim(t, Config{
			Seed: 9, Mode: mode, Profile: referenceProfile, Topology: flatTopology(1, 50*time.Microsecond, referenceLinkRate),
		})
		for i := range referenceNodeCount {
			count := 0
			s.addStubNode(i, &stubNode{
				start: func(p *stubNode, _ protocols.Boot) {
					p.env.SetTimer(time.Duration(1+7919*i), 0, 0)
				},
				timeout: func(p *stubNode, _ protocols.Timer) {
					for k := range referenceInitialMessages {
						p.send(protocols.NodeID((i+1+k%(referenceNodeCount-1))%referenceNodeCount), referenceInitialSeq(k, variant), k*7)
					}
				},
				receive: func(p *stubNode, _ *protocols.Envelope, m protocols.Message) {
					seq := m.(*msg).Seq
					got = append(got, handledMessage{i, int64(p.env.Now()), seq})
					count++
					to, sizes, next := responsesTo(i, count, seq, referenceNodeCount)
					for k := range to {
						p.send(protocols.NodeID(to[k]), next[k], sizes[k])
					}
				},
			})
		}
		s.run(time.Hour)
		sort.Slice(got, func(a, b int) bool {
			return got[a].at < got[b].at || got[a].at == got[b].at && got[a].node < got[b].node
		})
		return got
	}
	messages := 0
	for variant := uint64(0); messages <= 10_000; variant++ {
		require.Less(t, variant, uint64(200), "too many ties")
		want, ties := runReference(variant)
		if ties {
			continue
		}
		exact := run(Exact, variant)
		require.Equal(t, exact, run(Fast, variant))
		require.Equal(t, len(want), len(exact))
		differing := 0
		for i := range want {
			if want[i] != exact[i] {
				differing++
			}
		}
		require.Zero(t, differing, "differing completion times of %d", len(want))
		messages += len(want)
	}
}

func referenceInitialSeq(k int, variant uint64) uint64 {
	return mix64(uint64(k)+variant<<32)&^0xff | 30
}

func runReference(variant uint64) (out []handledMessage, ties bool) {
	seen := map[handledMessage]bool{}
	r := &referenceSim{}
	type node struct {
		cpu, tx, rx referenceServer
		txFree      int64
		txFrac      uint64
		rxFree      int64
		rxFrac      uint64
		count       int
		lastEnd     int64
		run         int
		// flushes holds each peer's open flush as its busy period, message count and byte count.
		flushes map[int][3]int
	}
	nodes := make([]*node, referenceNodeCount)
	for i := range nodes {
		nodes[i] = &node{flushes: map[int][3]int{}, lastEnd: -1}
		nodes[i].cpu.sim, nodes[i].tx.sim, nodes[i].rx.sim = r, r, r
	}
	// serve returns when a NIC finishes a transmission. A busy NIC carries over the fraction of a nanosecond.
	serve := func(start int64, free *int64, frac *uint64, bytes int64) int64 {
		if start > *free {
			*frac = 0
		}
		total := uint64(bytes)*8_000_000_000 + *frac
		*free = start + int64(total/uint64(referenceLinkRate))
		*frac = total % uint64(referenceLinkRate)
		return *free
	}
	type flight struct {
		from, to int
		seq      uint64
		size     int
		frame    int
		wire     int64
		opens    bool
	}
	var deliver func(f flight)
	send := func(i int, start, done int64, msgs []flight) (end int64) {
		n := nodes[i]
		ps := int64(0)
		for _, f := range msgs {
			b, _ := (&msg{Seq: f.seq, Data: make([]byte, f.size)}).MarshalMsg(nil)
			f.from = i
			f.frame = 15 + len(b) + protocols.MACSize
			fl := n.flushes[f.to]
			f.opens = fl[0] != n.run || fl[1] == 0 || fl[1] == 16
			if f.opens {
				fl = [3]int{n.run, 0, 0}
			}
			n.flushes[f.to] = [3]int{n.run, fl[1] + 1, fl[2] + f.frame}
			f.wire = WireBytes(Stream, 1500, int64(fl[2]), f.frame)
			cost := referenceProfile.Send.Message + referenceProfile.Send.Byte*int64(f.frame)
			if f.opens {
				cost += referenceProfile.Send.Flush
			}
			ps += cost
			out := done + (ps+999)/1000
			r.schedule(out, func() {
				n.tx.add(func(start int64) (int64, func()) {
					dep := serve(start, &n.txFree, &n.txFrac, f.wire)
					return dep, func() { deliver(f) }
				})
			})
		}
		return done + (ps+999)/1000
	}
	deliver = func(f flight) {
		// The last packet departs now. gap is the time since the first packet departed.
		n := nodes[f.to]
		gap := int64(0)
		if f.wire > 1538 {
			q, _ := serialisationTime(f.wire, uint64(referenceLinkRate))
			m, _ := serialisationTime(1538, uint64(referenceLinkRate))
			gap = int64(q - m)
		}
		first := r.now - gap + 50_000
		last := r.now + 50_000
		key := handledMessage{node: f.to, at: first}
		ties = ties || seen[key]
		seen[key] = true
		r.schedule(first, func() {
			n.rx.add(func(start int64) (int64, func()) {
				end := serve(start, &n.rxFree, &n.rxFrac, f.wire)
				q, _ := serialisationTime(min(f.wire, 1538), uint64(referenceLinkRate))
				if gap > 0 && last+int64(q) > end {
					end = last + int64(q)
					n.rxFree, n.rxFrac = end, 0
				}
				ready := end
				return end, func() {
					n.cpu.add(func(start int64) (int64, func()) {
						if start == ready {
							n.run++
						}
						out = append(out, handledMessage{f.to, start, f.seq})
						n.count++
						to, sizes, next := responsesTo(f.to, n.count, f.seq, referenceNodeCount)
						ps := referenceProfile.StepBase + referenceProfile.Recv.Message + referenceProfile.Recv.Byte*int64(f.frame)
						if f.opens {
							ps += referenceProfile.Recv.Flush
						}
						var msgs []flight
						for k := range to {
							msgs = append(msgs, flight{to: to[k], seq: next[k], size: sizes[k]})
						}
						return send(f.to, start, start+(ps+999)/1000, msgs), nil
					})
				}
			})
		})
	}
	for i := range referenceNodeCount {
		// Start steps cost nothing, so the reference begins with the first timer.
		r.schedule(int64(1+7919*i), func() {
			nodes[i].cpu.add(func(start int64) (int64, func()) {
				nodes[i].run++
				var msgs []flight
				for k := range referenceInitialMessages {
					msgs = append(msgs, flight{
						to: (i + 1 + k%(referenceNodeCount-1)) % referenceNodeCount, seq: referenceInitialSeq(k, variant), size: k * 7,
					})
				}
				return send(i, start, start, msgs), nil
			})
		})
	}
	r.run()
	sort.Slice(out, func(a, b int) bool {
		return out[a].at < out[b].at || out[a].at == out[b].at && out[a].node < out[b].node
	})
	return out, ties
}
