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
	ms          = time.Millisecond
	firstClient = protocols.FirstClient
)

// stubLane is a lane whose handlers the test supplies.
type stubLane struct {
	env     protocols.Env
	start   func(*stubLane)
	receive func(*stubLane, *protocols.Envelope, protocols.Message)
	timeout func(*stubLane)
}

func (p *stubLane) Start(env protocols.Env, _ protocols.Boot) {
	p.env = env
	if p.start != nil {
		p.start(p)
	}
}

func (p *stubLane) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if p.receive != nil {
		p.receive(p, e, m)
	}
}

func (p *stubLane) Timeout(protocols.Timer) { p.timeout(p) }

// everyMillisecond calls f each millisecond.
func everyMillisecond(p *stubLane, f func(at time.Duration)) {
	p.timeout = func(p *stubLane) {
		p.env.SetTimer(ms, 1, 0)
		f(time.Duration(p.env.Now()))
	}
	p.env.SetTimer(ms, 1, 0)
}

// loadScript describes the request arrivals at all nodes and the behaviour of their stub instances.
type loadScript struct {
	maxFaulty int
	options   map[string]int64
	// arrivalCount returns the number of requests that become ready in a millisecond. They are assigned to clients
	// round-robin.
	arrivalCount func(at time.Duration) int
	clients      int
	// maxThroughput returns an instance's maximum throughput in requests per millisecond. nil means unlimited.
	maxThroughput func(instance int, view uint64, at time.Duration) float64
	// orderingDelay returns how long an instance delays a request, possibly forever. nil means no delay.
	orderingDelay func(instance int, view uint64, id Ident) time.Duration
	// suspectAt is the time at which a node suspects the master of view 0, once.
	suspectAt map[protocols.NodeID]time.Duration
}

const forever = time.Duration(1) << 60

// monitorCluster runs real monitors between stub lanes, and records their votes and instance changes.
type monitorCluster struct {
	*cluster.World
	votes, instanceChanges map[protocols.NodeID][]protocols.Time
	reasons                map[string]int
}

// Observe implements protocols.Observer.
func (s *monitorCluster) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	switch {
	case ev.Kind == protocols.EventSuspect:
		s.votes[node] = append(s.votes[node], at)
		s.reasons[ev.Note]++
	case ev.Note == NoteChange:
		s.instanceChanges[node] = append(s.instanceChanges[node], at)
	}
}

// Finish implements protocols.Observer.
func (s *monitorCluster) Finish(protocols.Time) []protocols.Violation { return nil }

// newMonitorCluster builds a cluster that follows a script. bug, if not nil, is injected into every node.
func newMonitorCluster(t *testing.T, x loadScript, bug func([]protocols.Node), replace map[int]*stubLane) *monitorCluster {
	s := &monitorCluster{votes: make(map[protocols.NodeID][]protocols.Time), instanceChanges: make(map[protocols.NodeID][]protocols.Time), reasons: make(map[string]int)}
	options := map[string]int64{"omega_ratio": 1 << 20} // disable the ratio test, to test each rule alone
	maps.Copy(options, x.options)
	s.World = cluster.New(t, cluster.Setup{
		Entry: Protocol(), F: x.maxFaulty, Options: options,
		Config: func(c *netsim.Config) { c.Observers = append(c.Observers, s) },
		Replica: func(c *protocols.Config) []protocols.Node {
			lanes := []protocols.Node{&stubLane{}, &stubLane{}, x.stubPropagation(), newMonitor(c)}
			for k := range instanceCount(c) {
				lanes = append(lanes, x.stubInstance(k))
			}
			if bug != nil {
				bug(lanes)
			}
			if p := replace[int(c.Self)]; p != nil {
				lanes[laneMonitor] = p
			}
			return lanes
		},
	})
	return s
}

func (x loadScript) stubPropagation() *stubLane {
	next := uint64(0)
	return &stubLane{start: func(p *stubLane) {
		if x.arrivalCount == nil {
			return
		}
		everyMillisecond(p, func(at time.Duration) {
			m := &readyPost{}
			for range x.arrivalCount(at) {
				n := uint64(max(x.clients, 1))
				m.idents = append(m.idents,
					Ident{Client: firstClient + protocols.NodeID(next%n), Timestamp: next/n + 1})
				next++
			}
			if len(m.idents) > 0 {
				p.env.Post(laneMonitor, m)
			}
			if d, ok := x.suspectAt[p.env.Self()]; ok && d == at {
				p.env.Post(laneMonitor, &primaryDiskLostPost{instance: 0, view: 0})
			}
		})
	}}
}

func (x loadScript) stubInstance(k int) *stubLane {
	type held struct {
		id  Ident
		due time.Duration
	}
	var queue []held
	view, slot, credit := uint64(0), uint64(0), 0.0
	return &stubLane{
		start: func(p *stubLane) {
			everyMillisecond(p, func(at time.Duration) {
				credit = min(credit, 1) // unused capacity does not accumulate
				if x.maxThroughput != nil {
					credit += x.maxThroughput(k, view, at)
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
					p.env.Post(laneMonitor, &orderedPost{k, slot, out})
				}
			})
		},
		receive: func(p *stubLane, _ *protocols.Envelope, m protocols.Message) {
			switch m := m.(type) {
			case *dispatchPost:
				for _, id := range m.idents {
					h := held{id: id, due: time.Duration(p.env.Now())}
					if x.orderingDelay != nil {
						h.due += x.orderingDelay(k, view, id)
					}
					queue = append(queue, h)
				}
			case *changeViewPost:
				if m.view > view {
					view = m.view
					for i := range queue { // the new primary proposes the queued requests
						queue[i].due = time.Duration(p.env.Now())
						if x.orderingDelay != nil {
							queue[i].due += x.orderingDelay(k, view, queue[i].id)
						}
					}
					p.env.Post(laneMonitor, &viewStatusPost{k, view, true})
				}
			}
		},
	}
}

func constantRate(n int) func(time.Duration) int { return func(time.Duration) int { return n } }

// sparseRate makes a request ready every 20 ms, too few for a comparison of throughput.
func sparseRate(at time.Duration) int {
	if at%(20*ms) == 0 {
		return 1
	}
	return 0
}

// Each case either causes exactly one instance change at all nodes within the given time, or causes no vote at all.
func TestMonitorReplacesOnlySlowOrUnfairMasters(t *testing.T) {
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
	client := func(c protocols.NodeID) func(Ident) bool {
		return func(id Ident) bool { return id.Client == firstClient+c }
	}
	for name, c := range map[string]struct {
		loadScript
		duration, changeBy time.Duration // changeBy is 0 if no change is expected
		reason             string
		bug                func([]protocols.Node) // an injected bug that must make the monitor miss the fault
	}{
		"master at 0.98": {loadScript: loadScript{arrivalCount: constantRate(24), maxThroughput: master(24 * .98)}, duration: 5 * time.Second},
		"master at 0.95": {loadScript: loadScript{arrivalCount: constantRate(24), maxThroughput: master(24 * .95)}, duration: 5 * time.Second, changeBy: 2 * time.Second, reason: "the master orders less than the best backup"},
		"master at 0.975, until the nodes are full": {
			loadScript: loadScript{arrivalCount: constantRate(24), maxThroughput: master(24 * .975), options: map[string]int64{"pending_max": 2000}},
			duration:   6 * time.Second, changeBy: 4100 * ms, reason: "the master keeps nodes from taking new requests",
		},
		"a colluding backup stalls": {
			loadScript: loadScript{maxFaulty: 2, arrivalCount: constantRate(2), maxThroughput: func(k int, view uint64, _ time.Duration) float64 {
				return [][]float64{{1.2, 0.001, 2}, {2, 2, 2}}[min(view, 1)][k]
			}},
			duration: 3 * time.Second, changeBy: 1100 * ms, reason: "the master orders less than the best backup", bug: bugAverageBackups,
		},
		"a backup catches up in a burst": {
			loadScript: loadScript{arrivalCount: constantRate(4), maxThroughput: func(k int, _ uint64, at time.Duration) float64 {
				if k == 1 && at > time.Second && at < 3*time.Second {
					return 0
				}
				return 1000
			}}, duration: 6 * time.Second,
		},
		"the master stalls": {
			loadScript: loadScript{arrivalCount: constantRate(24), maxThroughput: master(0)},
			duration:   2 * time.Second, changeBy: 1100 * ms, reason: "the master orders less than the best backup",
		},
		"one request waits": {
			loadScript: loadScript{arrivalCount: constantRate(1), clients: 16, orderingDelay: late(2*time.Second, func(id Ident) bool { return id.Timestamp == 25 && id.Client == firstClient })},
			duration:   4 * time.Second, changeBy: 1800 * ms, reason: "the master passes over a request",
		},
		"one small client is starved": {
			loadScript: loadScript{arrivalCount: constantRate(2), clients: 500, orderingDelay: late(forever, client(7))},
			duration:   4 * time.Second, changeBy: 1400 * ms, reason: "the master passes over a request", bug: bugIgnorePending,
		},
		"all instances are overloaded": {
			loadScript: loadScript{arrivalCount: constantRate(1), orderingDelay: func(int, uint64, Ident) time.Duration { return 1500 * ms }},
			duration:   8 * time.Second,
		},
		"all instances are slow, the master slightly slower": {
			loadScript: loadScript{arrivalCount: sparseRate, clients: 2, orderingDelay: func(k int, _ uint64, _ Ident) time.Duration {
				return []time.Duration{1500 * ms, 900 * ms}[k]
			}}, duration: 3 * time.Second,
		},
		"one client is starved while all instances are slow": {
			loadScript: loadScript{arrivalCount: sparseRate, clients: 500, orderingDelay: func(k int, view uint64, id Ident) time.Duration {
				return 1100*ms + late(forever, client(7))(k, view, id)
			}}, duration: 3500 * ms, changeBy: 3 * time.Second, reason: "the master passes over a request",
		},
		"an unfair master below lambda": {
			loadScript: loadScript{
				arrivalCount: constantRate(1), clients: 2, orderingDelay: late(5*ms, client(1)),
				options: map[string]int64{"lambda": int64(15 * ms), "omega": int64(8 * ms)},
			}, duration: 5 * time.Second,
		},
		"an unfair master above lambda": {
			loadScript: loadScript{
				arrivalCount: constantRate(1), clients: 2, orderingDelay: late(17*ms, client(1)),
				options: map[string]int64{"lambda": int64(15 * ms), "omega": int64(80 * ms)},
			}, duration: 2 * time.Second, changeBy: 40 * ms, reason: "a request took the master longer than lambda",
		},
		"0.6 omega": {
			loadScript: loadScript{
				arrivalCount: constantRate(1), clients: 2, orderingDelay: late(60*ms, client(1)),
				options: map[string]int64{"omega": int64(100 * ms)},
			}, duration: 5 * time.Second,
		},
		"1.4 omega": {
			loadScript: loadScript{
				arrivalCount: constantRate(1), clients: 2, orderingDelay: late(140*ms, client(1)),
				options: map[string]int64{"omega": int64(100 * ms)},
			}, duration: 2 * time.Second, changeBy: 250 * ms, reason: "the master keeps a client waiting longer than others",
		},
		"latency ratio exceeded for all clients": {
			loadScript: loadScript{
				arrivalCount: constantRate(1), clients: 300,
				orderingDelay: late(3*ms, func(Ident) bool { return true }),
				options:       map[string]int64{"omega_ratio": 2000},
			}, duration: 4 * time.Second, changeBy: 2100 * ms, reason: reasonSlowMaster,
		},
		"latency ratio exceeded for one client": {
			loadScript: loadScript{
				arrivalCount: constantRate(1), clients: 20, orderingDelay: late(3*ms, client(7)),
				options: map[string]int64{"omega_ratio": 2000},
			}, duration: 4 * time.Second, changeBy: 2200 * ms, reason: reasonUnfairMaster,
		},
		"latency ratio of 1.5": {
			loadScript: loadScript{
				arrivalCount: constantRate(1), clients: 20,
				orderingDelay: func(k int, _ uint64,
					_ Ident,
				) time.Duration {
					return []time.Duration{15 * ms, 10 * ms}[k]
				},
				options: map[string]int64{"omega_ratio": 2000},
			}, duration: 5 * time.Second,
		},
		"a connection that breaks for a moment": {
			loadScript: loadScript{
				arrivalCount: constantRate(1), clients: 20,
				orderingDelay: late(300*ms, func(id Ident) bool { return id.Timestamp > 70 && id.Timestamp < 80 }),
				options:       map[string]int64{"omega_ratio": 2000},
			}, duration: 5 * time.Second,
		},
		"a few requests at a period's boundary after an idle minute": {
			loadScript: loadScript{arrivalCount: func(at time.Duration) int {
				if at == time.Minute+995*ms {
					return 5
				}
				return 0
			}, orderingDelay: late(20*ms, func(Ident) bool { return true })}, duration: time.Minute + 3*time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if c.arrivalCount(0) > 2 { // high request rates take seconds
				testenv.Campaign(t)
			}
			s := newMonitorCluster(t, c.loadScript, nil, nil)
			if c.changeBy == 0 {
				s.Run(t, c.duration)
				require.Empty(t, s.votes, "%v", s.reasons)
				require.Empty(t, s.instanceChanges)
				return
			}
			s.Run(t, c.changeBy)
			require.Len(t, s.instanceChanges, s.N, "at all nodes; votes: %v", s.reasons)
			require.Positive(t, s.reasons[c.reason], "%v", s.reasons)
			s.Run(t, c.duration-c.changeBy)
			for i := range s.N {
				require.Len(t, s.instanceChanges[protocols.NodeID(i)], 1, "expected exactly one instance change: %v", s.reasons)
			}
			if c.bug != nil {
				s = newMonitorCluster(t, c.loadScript, c.bug, nil)
				s.Run(t, c.changeBy)
				require.Empty(t, s.instanceChanges, "the injected bug had no effect")
			}
		})
	}
}

// One slow request among few is not enough to suspect the master.
func TestOneSlowRequestCausesNoSuspicion(t *testing.T) {
	x := loadScript{
		arrivalCount: func(at time.Duration) int {
			if at%(2*time.Second) == 200*ms {
				return 1
			}
			return 0
		},
		orderingDelay: func(k int, _ uint64, id Ident) time.Duration {
			if k == 0 && id.Timestamp == 1 {
				return 700 * ms
			}
			return 0
		},
	}
	s := newMonitorCluster(t, x, nil, nil)
	s.Run(t, 3*time.Second)
	require.Empty(t, s.votes, "%v", s.reasons)
	s = newMonitorCluster(t, x, bugSingleSample, nil)
	s.Run(t, 3*time.Second)
	require.NotEmpty(t, s.instanceChanges, "the injected bug had no effect")
}

// votingMonitor returns a stub monitor that repeatedly votes to leave each of the given views, from begin until end.
func votingMonitor(begin, end time.Duration, cpi ...uint64) *stubLane {
	return votingMonitorForNodes(4, begin, end, cpi...)
}

func votingMonitorForNodes(n int, begin, end time.Duration, cpi ...uint64) *stubLane {
	return &stubLane{start: func(p *stubLane) {
		everyMillisecond(p, func(at time.Duration) {
			if at >= begin && at < end && at%(100*ms) == 0 {
				for _, c := range cpi {
					p.env.Multicast(protocols.Replicas(n), &InstanceChange{CPI: c})
				}
			}
		})
	}}
}

// An instance change needs a quorum of current votes for the same view.
func TestInstanceChangeCountsVotesPerView(t *testing.T) {
	v := func(cpi ...uint64) *stubLane { return votingMonitor(0, forever, cpi...) }
	for name, c := range map[string]struct {
		others   map[int]*stubLane
		duration time.Duration
		wantView uint64 // final view of node 0
	}{
		"one Byzantine node keeps voting":     {map[int]*stubLane{3: v(0)}, time.Minute, 0},
		"2f do not suffice":                   {map[int]*stubLane{2: v(0), 3: v(0)}, 1900 * ms, 0},
		"f+1 persistent voters are joined":    {map[int]*stubLane{2: votingMonitor(0, 5*time.Second, 0), 3: votingMonitor(0, 5*time.Second, 0)}, 4 * time.Second, 1},
		"f+1 voters that stop are not joined": {map[int]*stubLane{2: votingMonitor(0, time.Second, 0), 3: votingMonitor(0, time.Second, 0)}, 10 * time.Second, 0},
		"2f+1 votes suffice":                  {map[int]*stubLane{1: v(0), 2: v(0), 3: v(0)}, 110 * ms, 1},
		"quorum for a later view":             {map[int]*stubLane{1: v(5), 2: v(5), 3: v(5)}, 110 * ms, 6},
		"quorum for a distant view":           {map[int]*stubLane{1: v(1 << 40), 2: v(1 << 40), 3: v(1 << 40)}, 110 * ms, 1<<40 + 1},
		"votes for different views":           {map[int]*stubLane{1: v(0), 2: v(1), 3: v(2)}, 1900 * ms, 0},
		"votes for different distant views":   {map[int]*stubLane{1: v(1 << 20), 2: v(1 << 30), 3: v(1 << 40)}, time.Minute, 0},
		"one node votes for many views":       {map[int]*stubLane{2: v(1), 3: v(0, 1, 2, 3, 4, 1<<63, ^uint64(0))}, 1900 * ms, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newMonitorCluster(t, loadScript{}, nil, c.others)
			s.Run(t, c.duration)
			require.Equal(t, c.wantView, s.Nodes[0][laneMonitor].(*monitor).votes.view)
			require.LessOrEqual(t, len(s.instanceChanges[0]), 1)
			if c.wantView == 0 {
				require.Empty(t, s.votes[0], "a node voted without observing a fault")
			}
		})
	}
	s := newMonitorCluster(t, loadScript{}, bugMergeVotesAcrossViews, map[int]*stubLane{1: v(0), 2: v(1), 3: v(2)})
	s.Run(t, 1900*ms)
	require.NotEmpty(t, s.instanceChanges, "the injected bug had no effect")
}
