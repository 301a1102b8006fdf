// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

const (
	ms = time.Millisecond
	c0 = protocols.FirstClient
)

// puppet is a lane made of functions.
type puppet struct {
	env     protocols.Env
	start   func(*puppet)
	receive func(*puppet, *protocols.Envelope, protocols.Message)
	timeout func(*puppet)
}

func (p *puppet) Start(env protocols.Env, _ protocols.Boot) {
	p.env = env
	if p.start != nil {
		p.start(p)
	}
}

func (p *puppet) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if p.receive != nil {
		p.receive(p, e, m)
	}
}

func (p *puppet) Timeout(protocols.Timer) { p.timeout(p) }

// every calls f each millisecond.
func every(p *puppet, f func(at time.Duration)) {
	p.timeout = func(p *puppet) {
		p.env.SetTimer(ms, 1, 0)
		f(time.Duration(p.env.Now()))
	}
	p.env.SetTimer(ms, 1, 0)
}

// show is a script for the instances of all nodes: what comes, and how each orders it.
type show struct {
	f       int
	options map[string]int64
	// arrive is the number of requests that become ready in a millisecond. They belong to
	// clients in turn.
	arrive  func(at time.Duration) int
	clients int
	// speed bounds, in requests per millisecond, what an instance orders; nil is no bound.
	speed func(instance int, view uint64, at time.Duration) float64
	// hold is how long an instance keeps a request back; nil is not at all, and never for ever.
	hold func(instance int, view uint64, id Ident) time.Duration
	// doubt is when a node has a reason of its own, for once, to leave view 0.
	doubt map[protocols.NodeID]time.Duration
}

const forever = time.Duration(1) << 60

// stage runs real monitors among puppets that play a show, and records what the monitors do.
type stage struct {
	*cluster.World
	votes, changes map[protocols.NodeID][]protocols.Time
	why            map[string]int
}

// Observe implements protocols.Observer.
func (s *stage) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	switch {
	case ev.Kind == protocols.EventSuspect:
		s.votes[node] = append(s.votes[node], at)
		s.why[ev.Note]++
	case ev.Note == NoteChange:
		s.changes[node] = append(s.changes[node], at)
	}
}

// Finish implements protocols.Observer.
func (s *stage) Finish(protocols.Time) []protocols.Violation { return nil }

// perform plays a show, with monitors that make a mistake if that is not nil.
func perform(t *testing.T, x show, mistake func([]protocols.Node), replace map[int]*puppet) *stage {
	s := &stage{votes: make(map[protocols.NodeID][]protocols.Time), changes: make(map[protocols.NodeID][]protocols.Time), why: make(map[string]int)}
	options := map[string]int64{"omega_ratio": 1 << 20} // each rule by itself
	maps.Copy(options, x.options)
	s.World = cluster.New(t, cluster.Setup{
		Entry: Protocol(), F: x.f, Options: options,
		Config: func(c *netsim.Config) { c.Observers = append(c.Observers, s) },
		Replica: func(c *protocols.Config) []protocols.Node {
			lanes := []protocols.Node{&puppet{}, &puppet{}, x.feeder(), newMonitor(c)}
			for k := range instances(c) {
				lanes = append(lanes, x.instance(k))
			}
			if mistake != nil {
				mistake(lanes)
			}
			if p := replace[int(c.Self)]; p != nil {
				lanes[laneMonitor] = p
			}
			return lanes
		},
	})
	return s
}

func (x show) feeder() *puppet {
	next := uint64(0)
	return &puppet{start: func(p *puppet) {
		if x.arrive == nil {
			return
		}
		every(p, func(at time.Duration) {
			m := &ready{}
			for range x.arrive(at) {
				n := uint64(max(x.clients, 1))
				m.idents = append(m.idents, Ident{Client: c0 + protocols.NodeID(next%n), Timestamp: next/n + 1})
				next++
			}
			if len(m.idents) > 0 {
				p.env.Post(laneMonitor, m)
			}
			if d, ok := x.doubt[p.env.Self()]; ok && d == at {
				p.env.Post(laneMonitor, &lostPrimary{instance: 0, view: 0})
			}
		})
	}}
}

func (x show) instance(k int) *puppet {
	type held struct {
		id  Ident
		due time.Duration
	}
	var queue []held
	view, slot, credit := uint64(0), uint64(0), 0.0
	return &puppet{
		start: func(p *puppet) {
			every(p, func(at time.Duration) {
				credit = min(credit, 1) // nobody saves speed for later
				if x.speed != nil {
					credit += x.speed(k, view, at)
				} else {
					credit = 1 << 30
				}
				var out []Ident
				keep := queue[:0]
				for _, h := range queue {
					if credit >= 1 && h.due <= at {
						out, credit = append(out, h.id), credit-1
					} else {
						keep = append(keep, h)
					}
				}
				queue = keep
				if len(out) > 0 {
					slot++
					p.env.Post(laneMonitor, &ordered{k, slot, out})
				}
			})
		},
		receive: func(p *puppet, _ *protocols.Envelope, m protocols.Message) {
			switch m := m.(type) {
			case *dispatched:
				for _, id := range m.idents {
					h := held{id: id, due: time.Duration(p.env.Now())}
					if x.hold != nil {
						h.due += x.hold(k, view, id)
					}
					queue = append(queue, h)
				}
			case *leave:
				if m.view > view {
					view = m.view
					for i := range queue { // the new primary proposes them
						queue[i].due = time.Duration(p.env.Now())
						if x.hold != nil {
							queue[i].due += x.hold(k, view, queue[i].id)
						}
					}
					p.env.Post(laneMonitor, &entered{k, view, true})
				}
			}
		},
	}
}

func constant(n int) func(time.Duration) int { return func(time.Duration) int { return n } }

// sparse makes a request ready every 20 ms, too few for a comparison of throughput.
func sparse(at time.Duration) int {
	if at%(20*ms) == 0 {
		return 1
	}
	return 0
}

// What makes nodes leave a master primary, and what does not. Each row says how long it takes:
// the change comes in that time at all nodes, or not at all.
func TestWhatIsMonitored(t *testing.T) {
	master := func(n float64) func(int, uint64, time.Duration) float64 {
		return func(k int, view uint64, _ time.Duration) float64 {
			if k == 0 && view == 0 {
				return n
			}
			return 24
		}
	}
	late := func(d time.Duration, pick func(Ident) bool) func(int, uint64, Ident) time.Duration {
		return func(k int, view uint64, id Ident) time.Duration {
			if k == 0 && view == 0 && pick(id) {
				return d
			}
			return 0
		}
	}
	client := func(c protocols.NodeID) func(Ident) bool { return func(id Ident) bool { return id.Client == c0+c } }
	for name, c := range map[string]struct {
		show
		lasts, changes time.Duration // changes 0 is never
		why            string
		mistake        func([]protocols.Node) // who makes it does not notice
	}{
		"master at 0.98": {show: show{arrive: constant(24), speed: master(24 * .98)}, lasts: 5 * time.Second},
		"master at 0.95": {show: show{arrive: constant(24), speed: master(24 * .95)}, lasts: 5 * time.Second, changes: 2 * time.Second, why: "the master orders less than the best backup"},
		"master at 0.975, until the nodes are full": {
			show:  show{arrive: constant(24), speed: master(24 * .975), options: map[string]int64{"pending_max": 2000}},
			lasts: 6 * time.Second, changes: 4100 * ms, why: "the master keeps nodes from taking new requests",
		},
		"an accomplice's backup stands still": {
			show: show{f: 2, arrive: constant(2), speed: func(k int, view uint64, _ time.Duration) float64 {
				return [][]float64{{1.2, 0.001, 2}, {2, 2, 2}}[min(view, 1)][k]
			}},
			lasts: 3 * time.Second, changes: 1100 * ms, why: "the master orders less than the best backup", mistake: average,
		},
		"a backup catches up in a burst": {
			show: show{arrive: constant(4), speed: func(k int, _ uint64, at time.Duration) float64 {
				if k == 1 && at > time.Second && at < 3*time.Second {
					return 0
				}
				return 1000
			}}, lasts: 6 * time.Second,
		},
		"the master stands still": {
			show:  show{arrive: constant(24), speed: master(0)},
			lasts: 2 * time.Second, changes: 1100 * ms, why: "the master orders less than the best backup",
		},
		"one request waits": {
			show:  show{arrive: constant(1), clients: 16, hold: late(2*time.Second, func(id Ident) bool { return id.Timestamp == 25 && id.Client == c0 })},
			lasts: 4 * time.Second, changes: 1800 * ms, why: "the master passes over a request",
		},
		"one small client is starved": {
			show:  show{arrive: constant(2), clients: 500, hold: late(forever, client(7))},
			lasts: 4 * time.Second, changes: 1400 * ms, why: "the master passes over a request", mistake: blind,
		},
		"everybody is overloaded": {
			show:  show{arrive: constant(1), hold: func(int, uint64, Ident) time.Duration { return 1500 * ms }},
			lasts: 8 * time.Second,
		},
		"everybody is slow, and the master a little more": {
			show: show{arrive: sparse, clients: 2, hold: func(k int, _ uint64, _ Ident) time.Duration {
				return []time.Duration{1500 * ms, 900 * ms}[k]
			}}, lasts: 3 * time.Second,
		},
		"one client is starved while everybody is slow": {
			show: show{arrive: sparse, clients: 500, hold: func(k int, view uint64, id Ident) time.Duration {
				return 1100*ms + late(forever, client(7))(k, view, id)
			}}, lasts: 3500 * ms, changes: 3 * time.Second, why: "the master passes over a request",
		},
		"an unfair master below lambda": {
			show: show{
				arrive: constant(1), clients: 2, hold: late(5*ms, client(1)),
				options: map[string]int64{"lambda": int64(15 * ms), "omega": int64(8 * ms)},
			}, lasts: 5 * time.Second,
		},
		"an unfair master above lambda": {
			show: show{
				arrive: constant(1), clients: 2, hold: late(17*ms, client(1)),
				options: map[string]int64{"lambda": int64(15 * ms), "omega": int64(80 * ms)},
			}, lasts: 2 * time.Second, changes: 40 * ms, why: "a request took the master longer than lambda",
		},
		"0.6 omega": {
			show: show{
				arrive: constant(1), clients: 2, hold: late(60*ms, client(1)),
				options: map[string]int64{"omega": int64(100 * ms)},
			}, lasts: 5 * time.Second,
		},
		"1.4 omega": {
			show: show{
				arrive: constant(1), clients: 2, hold: late(140*ms, client(1)),
				options: map[string]int64{"omega": int64(100 * ms)},
			}, lasts: 2 * time.Second, changes: 250 * ms, why: "the master keeps a client waiting longer than others",
		},
		"a master that clients wait for": {
			show: show{
				arrive: constant(1), clients: 300, hold: late(3*ms, func(Ident) bool { return true }),
				options: map[string]int64{"omega_ratio": 2000},
			}, lasts: 4 * time.Second, changes: 2100 * ms, why: noteSlow,
		},
		"one that a single client waits for": {
			show: show{
				arrive: constant(1), clients: 20, hold: late(3*ms, client(7)),
				options: map[string]int64{"omega_ratio": 2000},
			}, lasts: 4 * time.Second, changes: 2200 * ms, why: noteUnfair,
		},
		"a master that is half as slow again": {
			show: show{
				arrive: constant(1), clients: 20, hold: func(k int, _ uint64, _ Ident) time.Duration { return []time.Duration{15 * ms, 10 * ms}[k] },
				options: map[string]int64{"omega_ratio": 2000},
			}, lasts: 5 * time.Second,
		},
		"a connection that breaks for a moment": {
			show: show{
				arrive: constant(1), clients: 20, hold: late(300*ms, func(id Ident) bool { return id.Timestamp > 70 && id.Timestamp < 80 }),
				options: map[string]int64{"omega_ratio": 2000},
			}, lasts: 5 * time.Second,
		},
		"an idle minute, then a few requests that a backup has in its period": {
			show: show{arrive: func(at time.Duration) int {
				if at == time.Minute+995*ms {
					return 5
				}
				return 0
			}, hold: late(20*ms, func(Ident) bool { return true })}, lasts: time.Minute + 3*time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if c.arrive(0) > 2 { // high request rates take seconds
				testenv.Campaign(t)
			}
			s := perform(t, c.show, nil, nil)
			if c.changes == 0 {
				s.Run(t, c.lasts)
				require.Empty(t, s.votes, "%v", s.why)
				require.Empty(t, s.changes)
				return
			}
			s.Run(t, c.changes)
			require.Len(t, s.changes, s.N, "at all nodes; votes: %v", s.why)
			require.Positive(t, s.why[c.why], "%v", s.why)
			s.Run(t, c.lasts-c.changes)
			for i := range s.N {
				require.Len(t, s.changes[protocols.NodeID(i)], 1, "one is enough: %v", s.why)
			}
			if c.mistake != nil {
				s = perform(t, c.show, c.mistake, nil)
				s.Run(t, c.changes)
				require.Empty(t, s.changes, "the mistake is of no consequence")
			}
		})
	}
}

// One slow request says nothing about a master that has ordered few.
func TestLatencyNeedsManyRequests(t *testing.T) {
	x := show{
		arrive: func(at time.Duration) int {
			if at%(2*time.Second) == 200*ms {
				return 1
			}
			return 0
		},
		hold: func(k int, _ uint64, id Ident) time.Duration {
			if k == 0 && id.Timestamp == 1 {
				return 700 * ms
			}
			return 0
		},
	}
	s := perform(t, x, nil, nil)
	s.Run(t, 3*time.Second)
	require.Empty(t, s.votes, "%v", s.why)
	s = perform(t, x, hasty, nil)
	s.Run(t, 3*time.Second)
	require.NotEmpty(t, s.changes, "the mistake is of no consequence")
}

// voter is a monitor that asks for changes whatever it sees: for each of these values, again
// and again from begin on.
func voter(begin, end time.Duration, cpi ...uint64) *puppet {
	return voterAmong(4, begin, end, cpi...)
}

func voterAmong(n int, begin, end time.Duration, cpi ...uint64) *puppet {
	return &puppet{start: func(p *puppet) {
		every(p, func(at time.Duration) {
			if at >= begin && at < end && at%(100*ms) == 0 {
				for _, c := range cpi {
					p.env.Multicast(protocols.Replicas(n), &InstanceChange{CPI: c})
				}
			}
		})
	}}
}

// Votes count only together, per value, and while they stand.
func TestVotes(t *testing.T) {
	v := func(cpi ...uint64) *puppet { return voter(0, forever, cpi...) }
	for name, c := range map[string]struct {
		others map[int]*puppet
		lasts  time.Duration
		views  uint64 // that node 0 has changed to
	}{
		"a liar votes for ever":              {map[int]*puppet{3: v(0)}, time.Minute, 0},
		"2f do not suffice":                  {map[int]*puppet{2: v(0), 3: v(0)}, 1900 * ms, 0},
		"but are heeded if they insist":      {map[int]*puppet{2: voter(0, 5*time.Second, 0), 3: voter(0, 5*time.Second, 0)}, 4 * time.Second, 1},
		"and not if they think better of it": {map[int]*puppet{2: voter(0, time.Second, 0), 3: voter(0, time.Second, 0)}, 10 * time.Second, 0},
		"2f+1 do":                            {map[int]*puppet{1: v(0), 2: v(0), 3: v(0)}, 110 * ms, 1},
		"for a value above the own one, too": {map[int]*puppet{1: v(5), 2: v(5), 3: v(5)}, 110 * ms, 6},
		"however far":                        {map[int]*puppet{1: v(1 << 40), 2: v(1 << 40), 3: v(1 << 40)}, 110 * ms, 1<<40 + 1},
		"not for different ones":             {map[int]*puppet{1: v(0), 2: v(1), 3: v(2)}, 1900 * ms, 0},
		"not far away either":                {map[int]*puppet{1: v(1 << 20), 2: v(1 << 30), 3: v(1 << 40)}, time.Minute, 0},
		"nor where a liar says everything":   {map[int]*puppet{2: v(1), 3: v(0, 1, 2, 3, 4, 1<<63, ^uint64(0))}, 1900 * ms, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := perform(t, show{}, nil, c.others)
			s.Run(t, c.lasts)
			require.Equal(t, c.views, s.Nodes[0][laneMonitor].(*monitor).votes.cpi)
			require.LessOrEqual(t, len(s.changes[0]), 1)
			if c.views == 0 {
				require.Empty(t, s.votes[0], "who sees no fault does not vote")
			}
		})
	}
	s := perform(t, show{}, pooledVotes, map[int]*puppet{1: v(0), 2: v(1), 3: v(2)})
	s.Run(t, 1900*ms)
	require.NotEmpty(t, s.changes, "the mistake is of no consequence")
}
