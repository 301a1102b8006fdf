// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// A campaign searches random schedules for wrong and missing convictions:
//
//	go test ./pag -run TestCampaign -timeout 0 -pag.schedules 1000 [-pag.first 1]
//
// A failure prints its seed. To reproduce it, pass the seed as -pag.first, with -pag.schedules 1.
var (
	schedules = flag.Int("pag.schedules", testenv.Size(1, 6), "random schedules in each campaign")
	firstSeed = flag.Uint64("pag.first", 1, "seed of the first schedule")
)

// schedule is a simulation with random parameters and faults.
type schedule struct {
	*simulation
	rng       *rand.Rand
	rounds    int
	outages   map[protocols.NodeID]string // description of each node's crash or pause
	attackers map[protocols.NodeID]string
	changes   []leaveAndRejoin
}

// leaveAndRejoin schedules a correct node's requests to leave and to rejoin.
type leaveAndRejoin struct {
	node                    protocols.NodeID
	leaveRound, rejoinRound int
}

// randomSchedule draws a schedule within PAG's assumptions: clock skew of up to 1/20 of a round, up to 1 % message
// loss, and some nodes that crash, pause or leave.
func randomSchedule(t require.TestingT, seed uint64, attackers int) *schedule {
	s := &schedule{
		rng: rand.New(rand.NewPCG(seed, 8)), outages: map[protocols.NodeID]string{},
		attackers: map[protocols.NodeID]string{},
	}
	between := func(a, b int) int { return a + s.rng.IntN(b-a+1) }
	n := between(20, 100)
	w := paperSimulation(t, n)
	s.simulation, s.rounds = w, 24
	w.net.Seed, w.evict = seed, true
	w.updatesPerRound, w.updateSize = between(1, 6), between(8, 60)
	c := &w.config
	c.Successors, c.Monitors, c.Targets = between(2, 5), between(3, 5), between(1, 5)
	c.Regular = s.rng.IntN(2) == 0
	c.Window = between(1, 3)
	c.Expiry = c.Window + between(1, 8)
	if attackers > 0 { // updates must live long enough for an attacker to have some to withhold
		c.Expiry = c.Window + between(4, 8)
	}
	c.Memory = between(1, c.Expiry)
	scheme := []string{"modelled-ristretto255", "modelled-modexp-1024"}[s.rng.IntN(2)]
	var err error
	c.Scheme, err = sethash.New(scheme)
	require.NoError(t, err)
	c.Buffermap, err = sethash.NewBuffermap([]string{"mac", "hash"}[s.rng.IntN(2)], c.Scheme)
	require.NoError(t, err)
	w.setLoss([]int64{0, 1000, 10_000}[s.rng.IntN(3)])
	for range n {
		w.clocks = append(w.clocks, netsim.ClockSpec{
			Offset: int64(between(-20, 20)) * 1e6, Drift: int64(between(-200_000, 200_000)),
		})
	}
	s.drawFaults(between)
	for range attackers {
		id := protocols.NodeID(between(0, n-1))
		if s.attackers[id] == "" && !s.hasFault(id) {
			s.attackers[id] = Attacks()[s.rng.IntN(len(Attacks()))].Name
			w.setAttack(id, s.attackers[id])
		}
	}
	return s
}

// drawFaults makes up to a tenth of the nodes crash or pause, and up to another tenth leave and rejoin.
func (s *schedule) drawFaults(between func(a, b int) int) {
	for range between(0, s.memberCount/10) {
		id := protocols.NodeID(between(0, s.memberCount-1))
		f := netsim.Fault{
			Kind: netsim.FaultCrash, Nodes: []protocols.NodeID{id}, At: protocols.Time(between(1500, 16000)) * 1e6,
		}
		if s.hasFault(id) {
			continue
		}
		if kind := between(0, 3); kind > 0 { // kind 0 is a permanent crash
			f.For = time.Duration(between(1, 6000)) * time.Millisecond
			if kind == 1 {
				f.Kind = netsim.FaultPause
			}
		}
		s.outages[id] = fmt.Sprintf("%v at %v for %v", f.Kind, time.Duration(f.At), f.For)
		s.net.Faults = append(s.net.Faults, f)
	}
	for range between(0, s.memberCount/10) {
		id := protocols.NodeID(between(0, s.memberCount-1))
		if !s.hasFault(id) {
			out := between(1, 14)
			s.changes = append(s.changes, leaveAndRejoin{node: id, leaveRound: out, rejoinRound: out + between(1, 10)})
		}
	}
}

// hasFault reports whether the schedule already has an outage, an attack or a departure for a node.
func (s *schedule) hasFault(id protocols.NodeID) bool {
	return s.outages[id] != "" || s.attackers[id] != "" ||
		slices.ContainsFunc(s.changes, func(c leaveAndRejoin) bool { return c.node == id })
}

func (s *schedule) String() string {
	c := &s.config
	return fmt.Sprintf("seed %d: n=%d %+v W=%d RTE=%d BMW=%d %s %s loss=%d "+
		"away=%v attackers=%v changes=%v\nverdicts %v\n%s",
		s.net.Seed, s.memberCount, c.Relations, c.Window, c.Expiry, c.Memory, c.Scheme.Name(), c.Buffermap.Name(),
		s.net.Topology.Paths[0][0].LossPPM,
		s.outages, s.attackers, s.changes, s.verdicts(), strings.Join(s.events[:min(len(s.events), 40)], "\n"))
}

// execute runs the schedule and submits its leave and join requests.
func (s *schedule) execute() {
	for r := range s.rounds {
		s.run(r)
		for i := range s.changes {
			switch c := &s.changes[i]; r {
			case c.leaveRound:
				s.registrar.Leave(c.node)
			case c.rejoinRound:
				s.registrar.Join(c.node, uint64(r))
			}
		}
	}
}

// runCampaign runs schedules on all cores and calls check for each.
func runCampaign(t *testing.T, byzantine bool, check func(t require.TestingT, s *schedule)) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		all.Go(func() {
			for {
				i := next.Add(1) - 1
				if i >= int64(*schedules) {
					return
				}
				seed := *firstSeed + uint64(i)
				failed := &scheduleFailure{}
				func() {
					defer func() {
						if p := recover(); p != nil && p != any(failed) {
							panic(fmt.Sprintf("seed %d: %v", seed, p))
						}
					}()
					n := 0
					if byzantine {
						n = 1 + int(seed%3)
					}
					s := randomSchedule(failed, seed, n)
					failed.schedule = s
					s.execute()
					check(failed, s)
				}()
				if failed.message != "" {
					t.Errorf("%s\n%v", failed.message, failed.schedule)
				}
			}
		})
	}
	all.Wait()
}

// scheduleFailure is a require.TestingT that records a failure and aborts only the current schedule.
type scheduleFailure struct {
	message  string
	schedule *schedule
}

func (f *scheduleFailure) Errorf(format string, args ...any) {
	f.message += fmt.Sprintf(format, args...)
}
func (f *scheduleFailure) FailNow() { panic(f) }

// Without Byzantine nodes, only crashed or paused nodes are convicted, and only as unresponsive.
func TestCampaignWithoutByzantineNodes(t *testing.T) {
	runCampaign(t, false, func(t require.TestingT, s *schedule) {
		for _, v := range s.registrar.Verdicts {
			require.Contains(t, s.outages, v.Accused, "%v in %d", v.Kind, v.Round)
			require.Equal(t, Unresponsive, v.Kind, "%d in %d", v.Accused, v.Round)
		}
	})
}

// Byzantine nodes with random attacks are convicted in time, and correct nodes are not.
func TestCampaignByzantine(t *testing.T) {
	skipIfShort(t)
	runCampaign(t, true, func(t require.TestingT, s *schedule) {
		guilty := map[protocols.NodeID]bool{}
		for _, v := range s.registrar.Verdicts {
			guilty[v.Accused] = true
			if s.attackers[v.Accused] == "" {
				require.Contains(t, s.outages, v.Accused, "%v in %d", v.Kind, v.Round)
				require.Equal(t, Unresponsive, v.Kind, "%d in %d", v.Accused, v.Round)
				continue
			}
			name := s.attackers[v.Accused]
			switch {
			// modexp has no commitments, so a wrong key or cofactor is detected only later, as an imbalance.
			case v.Kind == Unbalanced && strings.Contains(s.config.Scheme.Name(), "modexp"):
			case v.Kind == Refusal && name == "hide":
				// The "hide" attacker also ignores requests for its receipt, so Refusal is a valid verdict too.
			default:
				require.Equal(t, offenceByAttack[name], v.Kind.String(), "%d in %d", v.Accused, v.Round)
			}
			require.LessOrEqual(t, s.convictedAt[v.Accused], s.proofDeadline(v), "%v of %d in %d", v.Kind, v.Accused,
				v.Round)
		}
		for id, name := range s.attackers {
			require.Equal(t, offenceByAttack[name] != "", guilty[id], "%d: %s", id, name)
		}
	})
}
