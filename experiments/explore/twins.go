// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// maxTwinRounds bounds EnumerateTwins: four replicas have 45 million schedules of six rounds.
const maxTwinRounds = 6

// EnumerateTwins replaces random schedules with an enumeration of all Twins schedules of the smallest cluster. Seed 1
// then selects the first schedule, seed 2 the second, and so on. Each replica in turn has a twin, and each of the given
// number of rounds has any of the two-way partitions. It returns the number of schedules and a description of the
// space.
func (sp *Space) EnumerateTwins(rounds int) (count int, description string, err error) {
	if rounds < 1 || rounds > maxTwinRounds {
		return 0, "", fmt.Errorf("cannot enumerate %d rounds; choose 1 to %d", rounds, maxTwinRounds)
	}
	if !sp.isCluster() {
		return 0, "", fmt.Errorf("%s has no Twins schedules; select an ordering protocol", sp.Name())
	}
	sp.chosenStrategies, sp.totalWeight, sp.failpoints = nil, 0, nil
	if err := sp.chooseStrategies([]string{scenario.Rounds}); err != nil {
		return 0, "", err
	}
	n := sp.entry.Replicas(1)
	if n*rounds > 56 {
		return 0, "", fmt.Errorf("%d replicas have too many schedules of %d rounds; choose fewer rounds", n, rounds)
	}
	sp.twinRounds, count = rounds, n
	for range rounds {
		count *= 1<<n - 1
	}
	return count, fmt.Sprintf("%d choices of the twin, %d partitions in each of %d rounds", n, 1<<n-1, rounds), nil
}

// enumeratedSchedule returns the Twins schedule whose number in the enumeration is seed. Each partition has the sides
// "a" and "b". The twin is always on side "a", so a partition is defined by the non-empty set of replicas on side "b".
func (sp *Space) enumeratedSchedule(seed int64) Schedule {
	s := sp.newScenario(seed, sp.chosenStrategies[0])
	n := int64(sp.entry.Replicas(1))
	twin, rest := max(seed-1, 0)%n, max(seed-1, 0)/n
	words := make([]string, sp.twinRounds)
	for i := range words {
		sideB := rest%(1<<n-1) + 1
		rest /= 1<<n - 1
		for r := range n + 1 {
			words[i] += string("ab"[sideB>>r&1])
		}
	}
	s.Timing = scenario.TimingFixed
	sp.applyFixedOptions(&s.Options)
	sp.setUpTwinRounds(s, int(twin), words, 3*time.Second)
	return sp.newSchedule(seed, sp.chosenStrategies[0], s)
}

// drawTwinRounds draws a random Twins schedule. Unlike the schedules of EnumerateTwins, it may have a different
// partition in each phase, partitions whose sides overlap, and twins that fall silent after the last round.
func (sp *Space) drawTwinRounds(f *faultDraw) {
	s, n := f.s, sp.entry.Replicas(1)
	twin, threePhases := f.IntN(n), f.oneIn(2)
	words := make([]string, f.between(2, 10))
	for i := range words {
		word := bytes.Repeat([]byte("a"), n+1)
		one := (twin + 1 + f.IntN(n-1)) % n
		pattern := f.IntN(5)
		if threePhases { // one replica misses the proposal; only one replica completes each of the two voting phases
			pattern = []int{1, 3, 3}[i%3]
		}
		switch pattern {
		case 0:
			for j := range word {
				word[j] = "aabbx"[f.IntN(5)]
			}
		case 1, 2: // one correct replica misses the phase, sometimes together with a twin
			word[one], word[n] = 'b', "abo"[f.IntN(3)]
		default: // the twins reach only one correct replica
			word[one], word[twin], word[n] = 'x', 'b', "bo"[f.IntN(2)]
		}
		words[i] = string(word)
	}
	s.Options, s.Faults = scenario.Options{}, nil
	sp.applyFixedOptions(&s.Options)
	sp.setUpTwinRounds(s, twin, words, 3*time.Second)
	s.Schedule.Phases, s.Schedule.Silent = !f.oneIn(4), !f.oneIn(4)
	// Hold back catch-up messages, because they would undo much of the effect of the partitions.
	hold := scenario.Fault{Kind: "clog", For: s.Window.Measure}
	for _, mt := range s.MessageTypes(sp.entry) {
		if mt.Class == protocols.ClassOrder && mt.Once == nil && !f.oneIn(3) {
			hold.Messages = append(hold.Messages, mt.Name)
		}
	}
	if len(hold.Messages) > 0 && f.oneIn(2) {
		s.Faults = []scenario.Fault{hold}
	}
	// Under XFT, a twin combined with partitions exceeds the fault bound (anarchy), so violations would be excused. Omit
	// the twin there, unless the user selected the strategies by name.
	if sp.benign || sp.entry.FaultModel == protocols.CrossFault && sp.strategyFilter == "" {
		s.Adversaries = nil
	}
}

// setUpTwinRounds is like setUpPartitions, but also gives one replica a twin: a second instance with the same identity.
func (sp *Space) setUpTwinRounds(s *scenario.Scenario, twin int, partitions []string, tick time.Duration) {
	sp.setUpPartitions(s, scenario.Rounds, partitions, tick)
	// The attack "twins" is needed only to create the second instance. It ends after 1 ns, so that it adds no partitions
	// of its own.
	s.Adversaries = []scenario.Adversary{{Attack: "twins", Nodes: replicaNodes([]int{twin}), Options: scenario.Options{Set: map[string]string{"until": "1ns"}}}}
}

// setUpPartitions sets up the smallest cluster, two clients, and a network without other faults.
func (sp *Space) setUpPartitions(s *scenario.Scenario, kind string, partitions []string, tick time.Duration) {
	s.F, s.N, s.Clients, s.ClientHosts = 1, sp.entry.Replicas(1), 2, 2
	s.Transport, s.Topology, s.Costs = "datagram", "lan", scenario.CostsNone
	s.Loss, s.Duplicate, s.Reorder = 0, 0, 0
	s.Schedule = scenario.Schedule{Kind: kind, Partitions: strings.Join(partitions, " "), Tick: strict.Duration(tick)}
	s.Adversaries = nil
	w := &s.Workload
	w.App, w.Kind, w.Outstanding, w.Keys, w.ReplyBytes = sp.apps[0], "closed", 1, 1, 0
	w.Think, w.Timeout = strict.Duration(tick/2), strict.Duration(time.Hour)
	s.Window = scenario.Window{Measure: strict.Duration(2 * tick)}
	s.Checks.Linearizability, s.Checks.Liveness = false, true
}

// partitioner applies a schedule of the kind scenario.Rounds, which has one network partition per round.
//
// Messages whose type declares MessageType.Once define the rounds: the first such message for a new view and slot
// starts a round. A round also starts one Schedule.Tick after the previous round did.
//
// A message of these types is filtered by the partition of its own round, until one Schedule.Tick after the start of
// that round. All other messages are filtered by the partition of the current round.
type partitioner struct {
	scenario.Schedule
	roundPatterns    []string
	isByzantine      func(protocols.NodeID) bool
	roundIndexes     map[protocols.Round]int
	roundStarts      []protocols.Time // the start time of each round so far
	roundHasMessages bool             // a message has been assigned to the current round
}

func newPartitioner(s scenario.Schedule, byzantine func(protocols.NodeID) bool) *partitioner {
	return &partitioner{Schedule: s, roundPatterns: strings.Fields(s.Partitions), isByzantine: byzantine, roundIndexes: make(map[protocols.Round]int), roundStarts: []protocols.Time{0}}
}

// roundOf returns the index of the partition that applies to a message; len(p.roundPatterns) means none.
func (p *partitioner) roundOf(t *netsim.Transit) int {
	tick := protocols.Time(p.Tick)
	for len(p.roundStarts) <= len(p.roundPatterns) && t.At >= p.roundStarts[len(p.roundStarts)-1]+tick {
		p.roundStarts, p.roundHasMessages = append(p.roundStarts, p.roundStarts[len(p.roundStarts)-1]+tick), false
	}
	if t.Type.Once != nil {
		about := t.Type.Once(t.Message)
		if !p.Phases {
			about.Phase = 0
		}
		switch i, known := p.roundIndexes[about]; {
		case known && t.At < p.roundStarts[i]+tick:
			return i
		case !known && about != (protocols.Round{}) && len(p.roundStarts) <= len(p.roundPatterns):
			if p.roundHasMessages {
				p.roundStarts = append(p.roundStarts, t.At)
			}
			p.roundIndexes[about], p.roundHasMessages = len(p.roundStarts)-1, true
		}
	}
	return len(p.roundStarts) - 1
}

// shouldDeliver implements netsim.Config.Filter. It reports whether the partitions let a message through.
func (p *partitioner) shouldDeliver(t netsim.Transit) bool {
	i := p.roundOf(&t)
	if i == len(p.roundPatterns) {
		return !p.Silent || !p.isByzantine(t.From)
	}
	word := p.roundPatterns[i]
	sides := func(id protocols.NodeID, twin bool) int { // as a bit set
		if !id.IsReplica() {
			return 1 << (id & 1)
		}
		if twin {
			id = protocols.NodeID(len(word) - 1)
		}
		return strings.IndexByte("oabx", word[id])
	}
	return sides(t.From, t.FromTwin)&sides(t.To, t.ToTwin) != 0
}
