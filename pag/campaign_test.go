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

// A campaign looks for schedules in which somebody is blamed who must not be, or not blamed who
// must:
//
//	go test ./pag -run TestCampaign -timeout 0 -pag.schedules 1000 [-pag.first 1]
//
// A finding names its seed; with that as -pag.first and one schedule it happens again.
var (
	schedules = flag.Int("pag.schedules", testenv.Size(1, 6), "random schedules in each campaign")
	firstSeed = flag.Uint64("pag.first", 1, "seed of the first one")
)

// schedule is a world that was drawn from a seed, and who is at fault in it.
type schedule struct {
	*world
	r       *rand.Rand
	rounds  int
	away    map[protocols.NodeID]string // when it is down or paused
	liars   map[protocols.NodeID]string
	changes []change
}

// change is a wish of a correct node to leave, and to come back.
type change struct {
	node    protocols.NodeID
	out, in int // the rounds
}

// draw makes a schedule within what correct nodes have to withstand: clocks differ by a twentieth
// of a round, one in a hundred messages gets lost, some nodes are away and some leave.
func draw(t require.TestingT, seed uint64, liars int) *schedule {
	s := &schedule{r: rand.New(rand.NewPCG(seed, 8)), away: map[protocols.NodeID]string{}, liars: map[protocols.NodeID]string{}}
	between := func(a, b int) int { return a + s.r.IntN(b-a+1) }
	n := between(20, 100)
	w := reference(t, n)
	s.world, s.rounds = w, 24
	w.net.Seed, w.evict = seed, true
	w.updates, w.size = between(1, 6), between(8, 60)
	c := &w.config
	c.Successors, c.Monitors, c.Targets = between(2, 5), between(3, 5), between(1, 5)
	c.Regular = s.r.IntN(2) == 0
	c.Window = between(1, 3)
	c.Expiry = c.Window + between(1, 8)
	if liars > 0 { // who never has anything to forward cannot keep it back
		c.Expiry = c.Window + between(4, 8)
	}
	c.Memory = between(1, c.Expiry)
	scheme := []string{"modelled-ristretto255", "modelled-modexp-1024"}[s.r.IntN(2)]
	var err error
	c.Scheme, err = sethash.New(scheme)
	require.NoError(t, err)
	c.Buffermap, err = sethash.NewBuffermap([]string{"mac", "hash"}[s.r.IntN(2)], c.Scheme)
	require.NoError(t, err)
	w.lossy([]int64{0, 1000, 10_000}[s.r.IntN(3)])
	for range n {
		w.clocks = append(w.clocks, netsim.ClockSpec{Offset: int64(between(-20, 20)) * 1e6, Drift: int64(between(-200_000, 200_000))})
	}
	s.faults(between)
	for range liars {
		id := protocols.NodeID(between(0, n-1))
		if s.liars[id] == "" && !s.busy(id) {
			s.liars[id] = Attacks()[s.r.IntN(len(Attacks()))].Name
			w.adversary(id, s.liars[id])
		}
	}
	return s
}

// faults lets up to a tenth of the nodes crash or pause, and up to another tenth leave and return.
func (s *schedule) faults(between func(a, b int) int) {
	for range between(0, s.n/10) {
		id := protocols.NodeID(between(0, s.n-1))
		f := netsim.Fault{Kind: netsim.FaultCrash, Nodes: []protocols.NodeID{id}, At: protocols.Time(between(1500, 16000)) * 1e6}
		if s.busy(id) {
			continue
		}
		if kind := between(0, 3); kind > 0 { // otherwise it does not return
			f.For = time.Duration(between(1, 6000)) * time.Millisecond
			if kind == 1 {
				f.Kind = netsim.FaultPause
			}
		}
		s.away[id] = fmt.Sprintf("%v at %v for %v", f.Kind, time.Duration(f.At), f.For)
		s.net.Faults = append(s.net.Faults, f)
	}
	for range between(0, s.n/10) {
		id := protocols.NodeID(between(0, s.n-1))
		if !s.busy(id) {
			out := between(1, 14)
			s.changes = append(s.changes, change{node: id, out: out, in: out + between(1, 10)})
		}
	}
}

// busy reports whether something happens to a node already.
func (s *schedule) busy(id protocols.NodeID) bool {
	return s.away[id] != "" || s.liars[id] != "" || slices.ContainsFunc(s.changes, func(c change) bool { return c.node == id })
}

func (s *schedule) String() string {
	c := &s.config
	return fmt.Sprintf("seed %d: n=%d %+v W=%d RTE=%d BMW=%d %s %s loss=%d away=%v liars=%v changes=%v\nverdicts %v\n%s",
		s.net.Seed, s.n, c.Relations, c.Window, c.Expiry, c.Memory, c.Scheme.Name(), c.Buffermap.Name(), s.net.Topology.Paths[0][0].LossPPM,
		s.away, s.liars, s.changes, s.verdicts(), strings.Join(s.events[:min(len(s.events), 40)], "\n"))
}

// play runs a schedule, with the wishes of those who leave.
func (s *schedule) play() {
	for r := range s.rounds {
		s.run(r)
		for i := range s.changes {
			switch c := &s.changes[i]; r {
			case c.out:
				s.registrar.Leave(c.node)
			case c.in:
				s.registrar.Join(c.node, uint64(r))
			}
		}
	}
}

// campaign plays schedules on all cores and judges each.
func campaign(t *testing.T, liars bool, judge func(t require.TestingT, s *schedule)) {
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
				failed := &finding{}
				func() {
					defer func() {
						if p := recover(); p != nil && p != any(failed) {
							panic(fmt.Sprintf("seed %d: %v", seed, p))
						}
					}()
					n := 0
					if liars {
						n = 1 + int(seed%3)
					}
					s := draw(failed, seed, n)
					failed.about = s
					s.play()
					judge(failed, s)
				}()
				if failed.text != "" {
					t.Errorf("%s\n%v", failed.text, failed.about)
				}
			}
		})
	}
	all.Wait()
}

// finding is a TestingT that ends one schedule.
type finding struct {
	text  string
	about *schedule
}

func (f *finding) Errorf(format string, args ...any) { f.text += fmt.Sprintf(format, args...) }
func (f *finding) FailNow()                          { panic(f) }

// Nobody lies: whatever is lost and whoever is away, nobody is blamed but those who were away, and
// these of nothing worse.
func TestCampaignCorrect(t *testing.T) {
	campaign(t, false, func(t require.TestingT, s *schedule) {
		for _, v := range s.registrar.Verdicts {
			require.Contains(t, s.away, v.Accused, "%v in %d", v.Kind, v.Round)
			require.Equal(t, Unresponsive, v.Kind, "%d in %d", v.Accused, v.Round)
		}
	})
}

// A few lie, each in a way of its own: they are blamed for it in time, and nobody else.
func TestCampaignLiars(t *testing.T) {
	long(t)
	campaign(t, true, func(t require.TestingT, s *schedule) {
		guilty := map[protocols.NodeID]bool{}
		for _, v := range s.registrar.Verdicts {
			guilty[v.Accused] = true
			if s.liars[v.Accused] == "" {
				require.Contains(t, s.away, v.Accused, "%v in %d", v.Kind, v.Round)
				require.Equal(t, Unresponsive, v.Kind, "%d in %d", v.Accused, v.Round)
				continue
			}
			name := s.liars[v.Accused]
			switch {
			case v.Kind == Unbalanced && strings.Contains(s.config.Scheme.Name(), "modexp"): // without commitments it shows later
			case v.Kind == Refusal && name == "hide": // it shows nothing when it is asked
			default:
				require.Equal(t, deviations[name], v.Kind.String(), "%d in %d", v.Accused, v.Round)
			}
			require.LessOrEqual(t, s.suspected[v.Accused], s.due(v), "%v of %d in %d", v.Kind, v.Accused, v.Round)
		}
		for id, name := range s.liars {
			require.Equal(t, deviations[name] != "", guilty[id], "%d: %s", id, name)
		}
	})
}
