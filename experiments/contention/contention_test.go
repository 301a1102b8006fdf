// SPDX-License-Identifier: Apache-2.0

package contention

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/commute"
)

// expectedDivergence maps a cluster size to the calculated probability that replicas receive two requests in different
// orders. It has one value per element of gaps, the times between the requests in standard deviations of normal jitter.
var expectedDivergence = map[int][6]float64{
	4:  {0.875, 0.817, 0.663, 0.279, 0.066, 0.009},
	7:  {0.984, 0.956, 0.853, 0.436, 0.113, 0.016},
	10: {0.998, 0.989, 0.936, 0.559, 0.157, 0.023},
	13: {1, 0.997, 0.972, 0.655, 0.199, 0.030},
}

var gaps = [6]float64{0, 0.5, 1, 2, 3, 4}

func TestFormula(t *testing.T) {
	const sigma = 8 * time.Millisecond
	top, err := topology.Load("jitter-8ms")
	require.NoError(t, err)
	for n, row := range expectedDivergence {
		d := NewDivergence(n, top.Paths[0][0].Delay)
		for i, want := range row {
			gap := time.Duration(gaps[i] * float64(sigma))
			require.InDelta(t, want, Differ(n, Normal(gap, sigma)), 0.0006, "n = %d, distance %v", n, gap)
			require.InDelta(t, want, d.At(gap), 0.002, "the same for the links of the simulator")
		}
		require.Zero(t, d.At(time.Second))
	}
	// Averages over exponentially distributed gaps with a mean of 20 ms.
	for _, c := range []struct {
		sigma  time.Duration
		n4, n7 float64
	}{{50 * time.Microsecond, 0.004, 0.005}, {200 * time.Microsecond, 0.014, 0.019}, {3 * time.Millisecond, 0.19, 0.24}, {8 * time.Millisecond, 0.40, 0.51}, {15 * time.Millisecond, 0.57, 0.71}} {
		for n, want := range map[int]float64{4: c.n4, 7: c.n7} {
			sum := 0.0
			const parts = 20_000
			for i := range parts {
				gap := -math.Log((float64(i)+0.5)/parts) * float64(20*time.Millisecond)
				sum += Differ(n, Normal(time.Duration(gap), c.sigma)) / parts
			}
			require.InDelta(t, want, sum, 0.006, "n = %d, %v", n, c.sigma)
		}
	}
}

// timedRequest describes a client's request: its send time and its delay to each replica.
type timedRequest struct {
	client protocols.NodeID
	at     time.Duration
	view   uint64
	seq    uint64
	delays []time.Duration
}

// observe feeds trips to an observer as the simulator would. Requests for an instance are executed on arrival.
func observe(o *Order, n int, trips []timedRequest) result.Contention {
	mt := protocols.RequestType()
	type arrival struct {
		at      protocols.Time
		trip, r int
	}
	var list []arrival
	for i, x := range trips {
		list = append(list, arrival{protocols.Time(x.at), i, -1})
		for r, d := range x.delays {
			list = append(list, arrival{protocols.Time(x.at + d), i, r})
		}
	}
	for len(list) > 0 {
		first := 0
		for i := range list {
			if list[i].at < list[first].at {
				first = i
			}
		}
		a := list[first]
		list = append(list[:first], list[first+1:]...)
		x := &trips[a.trip]
		ev := protocols.RequestEvent{At: a.at, Now: a.at, Client: x.client, Replica: protocols.Nobody, Copies: len(x.delays), Message: uint64(a.trip + 1), Type: &mt, Round: protocols.Round{View: x.view, Seq: x.seq}}
		if a.r >= 0 {
			ev.Replica = protocols.NodeID(a.r)
		}
		o.Request(&ev)
		if a.r >= 0 && x.view > 0 {
			o.Observe(a.at, ev.Replica, &protocols.Event{Kind: protocols.EventProtocol, View: x.view, Numbers: protocols.InstanceBegun{Instance: x.view}})
			o.Observe(a.at, ev.Replica, &protocols.Event{Kind: protocols.EventExecuted, Client: x.client, Timestamp: x.seq})
		}
	}
	o.Finish(0)
	var r result.Contention
	o.Report(&r)
	return r
}

// With two clients and normally distributed jitter, the measured divergence matches expectedDivergence at each gap.
func TestMeasureFollowsTheFormula(t *testing.T) {
	const sigma, pairs = float64(time.Millisecond), 20_000
	r := rand.New(rand.NewPCG(1, 2))
	for i, gap := range gaps {
		differ := 0
		for range pairs {
			a, b := &request{arrivalRank: make([]uint32, 4)}, &request{arrivalRank: make([]uint32, 4)}
			for k := range 4 {
				a.arrivalRank[k], b.arrivalRank[k] = 1, 2
				if gap*sigma+r.NormFloat64()*sigma < r.NormFloat64()*sigma {
					a.arrivalRank[k], b.arrivalRank[k] = 2, 1
				}
			}
			if ordersDiffer(a, b) {
				differ++
			}
		}
		require.InDelta(t, expectedDivergence[4][i], float64(differ)/pairs, 0.01, "distance %v", gap)
	}
}

func TestOrder(t *testing.T) {
	ms := func(v ...int) (out []time.Duration) {
		for _, x := range v {
			out = append(out, time.Duration(x)*time.Millisecond)
		}
		return out
	}
	c := protocols.FirstClient
	share := func(a, b int64) *result.Fixed { f := result.FixedRatio(a, b); return &f }
	for name, x := range map[string]struct {
		trips []timedRequest
		want  *result.Fixed
		count int64
	}{
		"sent to one replica":                      {[]timedRequest{{c, 0, 0, 1, ms(5)}}, nil, 0},
		"all in one order":                         {[]timedRequest{{c, 0, 0, 1, ms(5, 5, 5)}, {c + 1, 1e6, 0, 1, ms(5, 6, 7)}}, share(0, 2), 2},
		"all in the other order":                   {[]timedRequest{{c, 0, 0, 1, ms(5, 5, 5)}, {c + 1, 1e6, 0, 1, ms(1, 2, 3)}}, share(0, 2), 2},
		"in different orders":                      {[]timedRequest{{c, 0, 0, 1, ms(5, 5, 5)}, {c + 1, 1e6, 0, 1, ms(1, 5, 5)}}, share(1, 2), 2},
		"of one client":                            {[]timedRequest{{c, 0, 0, 1, ms(5, 5, 5)}, {c, 1e6, 0, 2, ms(1, 5, 5)}}, share(0, 2), 2},
		"repeated":                                 {[]timedRequest{{c, 0, 0, 1, ms(5, 5, 5)}, {c, 1e6, 0, 1, ms(1, 5, 5)}}, share(0, 1), 1},
		"an instance ends at its first divergence": {[]timedRequest{{c, 0, 1, 1, ms(5, 5, 5)}, {c + 1, 1e6, 1, 1, ms(1, 5, 5)}, {c + 2, 2e6, 1, 1, ms(1, 5, 5)}, {c + 3, 9e6, 3, 1, ms(5, 5, 5)}}, share(1, 3), 3},
	} {
		r := observe(NewOrder(3, 0, protocols.Time(time.Second), nil), 3, x.trips)
		require.Equal(t, x.want, r.Divergence, name)
		require.Equal(t, x.count, r.Requests, name)
		require.Nil(t, r.Expected, name)
	}
}

func TestMeter(t *testing.T) {
	// An operation is a key and a mode.
	touches := func(dst []commute.Touch, op []byte) []commute.Touch {
		return append(dst, commute.Touch{Key: uint64(op[0]), Mode: commute.Mode(op[1])})
	}
	op := func(key byte, mode commute.Mode) []byte { return []byte{key, byte(mode)} }
	c := protocols.FirstClient
	m := NewMeter(touches, 100, 200)
	m.Invoked(50, c, 1, op(1, commute.Read))
	m.Invoked(100, c+1, 1, op(1, commute.Read)) // they commute
	m.Invoked(120, c+2, 1, op(2, commute.Exclusive))
	m.Completed(140, c+2, 1)
	m.Completed(140, c+2, 1) // a second completion is ignored
	m.Invoked(150, c+2, 2, op(1, commute.Add))
	m.Completed(160, c, 1)
	m.Completed(160, c+1, 1)
	m.Invoked(170, c, 2, op(3, commute.Exclusive))
	m.Restarted(180, c+2)
	m.Invoked(250, c+5, 1, op(3, commute.Exclusive)) // too late to count
	var r result.Contention
	m.Report(&r)
	// Two clients are busy until 160, and a third for 20 and then 10 ticks. After that: one for 10 ticks, two for 10, and
	// one for 20.
	require.Equal(t, result.FixedRatio(2*60+20+10+10+10*2+20, 100), r.Overlap)
	require.Equal(t, result.FixedRatio(1, 4), *r.Conflict)

	m = NewMeter(nil, 0, 10)
	m.Invoked(5, c, 1, nil)
	m.Report(&r)
	r.Conflict = nil
	m.Report(&r)
	require.Nil(t, r.Conflict, "conflicts are unknown without a commutativity function")
	require.Equal(t, result.FixedRatio(1, 2), r.Overlap)
}
