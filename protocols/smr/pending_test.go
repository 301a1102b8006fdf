// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

func TestPendingBoundsAndOrder(t *testing.T) {
	p := NewPending(3, 1)
	require.True(t, p.Add(request(0, 1), 10))
	require.False(t, p.Add(request(0, 1), 11), "no duplicates")
	require.True(t, p.Add(request(1, 1), 12))
	require.True(t, p.Add(request(0, 2), 13), "a newer request of the client replaces its older one")
	require.False(t, p.Add(request(0, 1), 14), "an older request is rejected")
	require.Equal(t, 2, p.Len())
	require.True(t, p.Add(request(2, 1), 15))
	require.False(t, p.Add(request(3, 1), 16), "the total bound holds")
	require.Equal(t, request(1, 1).Key(), p.Oldest().Key())
	require.NotNil(t, p.Get(request(2, 1).Key()))
	p.Remove(request(0, 2).Key())
	require.Nil(t, p.Get(request(0, 2).Key()))
	p.Remove(request(1, 1).Key())
	require.Equal(t, request(2, 1).Key(), p.Oldest().Key())
	p.Remove(request(2, 1).Key())
	require.Nil(t, p.Oldest())
}

// A full fair queue admits the retransmission of a refused request, even if many other requests were refused in
// between.
func TestFairPending(t *testing.T) {
	p := NewFairPending(1, 1)
	require.True(t, p.Add(request(0, 1), 0))
	require.False(t, p.Add(request(1, 1), 0))
	for ts := range 1000 {
		require.False(t, p.Add(request(2+ts%100, ts), 0), "a new request")
	}
	require.True(t, p.Add(request(1, 1), 0))

	for client := 200; client < 200+2*maxRefusedClients; client++ {
		require.False(t, p.Add(request(client, 1), 0))
		room := p.Len() < 1+pendingReserve
		require.Equal(t, room, p.Add(request(client, 1), 0))
		require.LessOrEqual(t, len(p.refusedTimestamps), maxRefusedClients)
	}
	require.Equal(t, p.Max(), p.Len())
}

func TestPendingPrioritizesSignedRequests(t *testing.T) {
	p := NewPending(3, 1)
	require.True(t, p.Add(request(0, 1), 10))
	require.True(t, p.Add(request(1, 1), 11))
	require.True(t, p.Add(withSignature(request(2, 1)), 12))
	require.Equal(t, 1, p.Awaited())
	require.True(t, p.Add(withSignature(request(0, 1)), 13), "a signed request replaces its unsigned copy")
	require.False(t, p.Add(request(0, 1), 14), "an unsigned copy does not replace a signed request")
	require.False(t, p.Add(withSignature(request(0, 1)), 14))
	require.True(t, p.Get(request(0, 1).Key()).Signed)
	require.Equal(t, request(0, 1).Key(), p.Oldest().Key(), "the replacement keeps its queue position")
	r, since := p.OldestAwaited()
	require.Equal(t, request(2, 1).Key(), r.Key(), "awaited for longer")
	require.Equal(t, protocols.Time(12), since)
	require.False(t, p.Add(request(3, 1), 15), "full")
	require.True(t, p.Add(withSignature(request(3, 1)), 16), "a signed request evicts an unsigned one")
	require.Nil(t, p.Get(request(1, 1).Key()))
	require.Equal(t, 3, p.Awaited())
	require.False(t, p.Add(withSignature(request(4, 1)), 17))
	require.False(t, p.Add(request(4, 1), 17))
}

func TestPendingAgainstModel(t *testing.T) {
	const total, perClient = 12, 3
	rapid.Check(t, func(t *rapid.T) {
		p := NewPending(total, perClient)
		var model []*protocols.Request
		find := func(is func(r *protocols.Request) bool) int { return slices.IndexFunc(model, is) }
		remove := func(i int) { model = slices.Delete(model, i, i+1) }
		add := func(r *protocols.Request) bool {
			if i := find(func(q *protocols.Request) bool { return q.Key() == r.Key() }); i >= 0 {
				if !r.Signed || model[i].Signed {
					return false
				}
				model[i] = r
				return true
			}
			count := 0
			for _, q := range model {
				if q.Client == r.Client {
					count++
				}
			}
			if count == perClient {
				i := find(func(q *protocols.Request) bool { return q.Client == r.Client })
				if model[i].Timestamp > r.Timestamp {
					return false
				}
				remove(i)
			}
			if len(model) == total {
				i := find(func(q *protocols.Request) bool { return !q.Signed })
				if !r.Signed || i < 0 {
					return false
				}
				remove(i)
			}
			model = append(model, r)
			return true
		}
		for range rapid.IntRange(1, 400).Draw(t, "steps") {
			r := request(rapid.IntRange(0, 5).Draw(t, "client"), rapid.IntRange(1, 8).Draw(t, "timestamp"))
			if rapid.Bool().Draw(t, "signed") {
				r = withSignature(r)
			}
			same := func(q *protocols.Request) bool { return q.Key() == r.Key() }
			switch rapid.IntRange(0, 3).Draw(t, "what") {
			case 0, 1:
				require.Equal(t, add(r), p.Add(r, 0))
			case 2:
				p.Remove(r.Key())
				if i := find(same); i >= 0 {
					remove(i)
				}
			case 3:
				got := p.Oldest()
				if len(model) == 0 {
					require.Nil(t, got)
				} else {
					require.Equal(t, model[0], got)
					p.Remove(got.Key())
					remove(0)
				}
			}
			require.Equal(t, len(model), p.Len())
			require.Equal(t, find(same) >= 0, p.Get(r.Key()) != nil)
			awaited := 0
			for _, q := range model {
				if q.Signed {
					awaited++
				}
			}
			require.Equal(t, awaited, p.Awaited())
			var seen []*protocols.Request
			p.Each(func(r *protocols.Request) bool { seen = append(seen, r); return true })
			require.Truef(t, slices.Equal(model, seen), "want %v, got %v", model, seen)
		}
		p.Each(func(r *protocols.Request) bool { p.Remove(r.Key()); return true })
		require.Zero(t, p.Len())
		require.Zero(t, p.Awaited())
		require.Empty(t, p.indexByKey)
	})
}

// The cost of Add must not depend on the number of other clients' pending requests.
func BenchmarkPendingClientAtItsBound(b *testing.B) {
	p := NewPending(1<<20, 1)
	for i := range 1 << 16 {
		p.Add(request(i+1, 1), 0)
	}
	b.ResetTimer()
	for i := range b.N {
		p.Add(request(0, i+1), 0)
	}
}

func TestPendingIsBoundedInBytes(t *testing.T) {
	p, op := NewFairPending(1000, 1), make([]byte, protocols.MaxOperation)
	add := func(client protocols.NodeID) bool {
		return p.Add(&protocols.Request{Client: protocols.FirstClient + client, Timestamp: 1, Op: op}, 0)
	}
	// In the second round, the requests that were refused in the first may use the queue's reserve.
	for range 2 {
		for i := range protocols.NodeID(300) {
			add(i)
		}
	}
	require.Equal(t, maxPendingBytes/len(op)+pendingReserve, p.Len())
	for p.Len() > 0 {
		p.Remove(p.Oldest().Key())
	}
	require.True(t, add(500))
}

func TestPendingAdmitsLargerReplacementsUntilItsByteLimitIsExceeded(t *testing.T) {
	const fitting = maxPendingBytes / protocols.MaxOperation
	p, op := NewPending(1000, 1), make([]byte, protocols.MaxOperation)
	for client := range fitting + 2 {
		require.True(t, p.Add(request(client, 1), 0))
	}
	for client := range fitting + 2 {
		r := withSignature(request(client, 1))
		r.Op = op
		require.Equal(t, client <= fitting, p.Add(r, 0), "client %d", client)
	}
}
