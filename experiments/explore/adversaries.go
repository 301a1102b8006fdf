// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"sort"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// adversaries draws at most so many Byzantine replicas, and now and then a Byzantine client. It returns the
// replicas.
func (sp *Space) adversaries(s *scenario.Scenario, st Strategy, most int, horizon time.Duration, d draw) []int {
	count := 0
	if sp.entry.FaultModel != protocols.Crash && len(sp.attacks) > 0 {
		switch st.byzantine {
		case 1:
			count = int(d.between(0, int64(most)))
		case 2:
			count = most
		}
	}
	if count == 0 {
		if st.byzantine > 0 && sp.entry.FaultModel != protocols.Crash && d.oneIn(4) {
			sp.traitorClient(s, horizon, d)
		}
		return nil
	}
	// The first primaries are the most interesting traitors.
	bad := d.Perm(s.N)[:count]
	if d.oneIn(2) {
		first := 0
		if st.leaders { // or the next ones, who begin views
			first = d.IntN(3)
		}
		for i := range bad {
			bad[i] = (first + i) % s.N
		}
	}
	sort.Ints(bad)
	// Requests that only some replicas find authentic help traitors most.
	if st.attack == "" && (d.oneIn(4) || st.own && d.oneIn(3)) {
		sp.traitorClient(s, horizon, d)
	}
	together := d.oneIn(2)
	for i := 0; i < len(bad); i++ {
		a := &sp.attacks[d.IntN(len(sp.attacks))]
		if own := len(sp.entry.Attacks); own > 0 && (st.own && !d.oneIn(8) || d.oneIn(3)) {
			a = &sp.attacks[d.IntN(own)]
		}
		if st.attack != "" {
			a = sp.attack(st.attack)
		}
		if st.members { // the protocol's own know one set of replicas
			a = sp.attack(memberAttacks[d.IntN(len(memberAttacks))])
		}
		adv := scenario.Adversary{Attack: a.Name, Options: scenario.Options{Set: attackOptions(a, horizon, d)}}
		members := bad[i : i+1]
		if together {
			members, i = bad[i:], len(bad)
		}
		for _, r := range members {
			adv.Nodes = append(adv.Nodes, node(r))
		}
		s.Adversaries = append(s.Adversaries, adv)
	}
	return bad
}

// attackOptions draws the parameters of an attack. It is mostly on for the whole run:
// the beginning and the end of its time are drawn now and then, within the safety phase.
func attackOptions(a *protocols.Attack, horizon time.Duration, d draw) map[string]string {
	set := options(a.Options, d.timeScale(), d)
	for _, o := range a.Options {
		if o.Kind != protocols.OptionDuration {
			continue
		}
		least := time.Duration(0)
		switch o.Name {
		case "after", "until":
			delete(set, o.Name)
			if !d.oneIn(6) {
				continue
			}
			least = horizon / 10
		case "period":
			least = horizon / 50
		default:
			continue
		}
		if set == nil {
			set = make(map[string]string)
		}
		set[o.Name] = word(o, max(o.Min, min(o.Max, int64(d.duration(least, horizon)))))
	}
	return set
}

// memberAttacks are the generic attacks of replicas that come and go.
var memberAttacks = []string{"bad-macs", "double-vote", "equivocate", "forge", "mutate", "replay", "selective", "silent-to", "stale"}

// clientAttacks are the generic attacks that make sense for a client.
var clientAttacks = []string{"bad-macs", "double-vote", "equivocate", "forge", "mutate", "replay", "selective", "silent-to", "stale"}

// traitorClient adds a Byzantine client.
func (sp *Space) traitorClient(s *scenario.Scenario, horizon time.Duration, d draw) {
	if sp.entry.FaultModel == protocols.Crash {
		return
	}
	a := sp.drawClientAttack(s, d)
	if a == nil {
		return
	}
	s.Clients++
	s.Adversaries = append(s.Adversaries, scenario.Adversary{
		Nodes: []scenario.Node{scenario.Node(fmt.Sprintf("c%d", s.Clients-1))}, Attack: a.Name,
		Options: scenario.Options{Set: attackOptions(a, horizon, d)},
	})
}

// drawClientAttack returns an attack of a client on the protocol, or nil if there is none.
func (sp *Space) drawClientAttack(s *scenario.Scenario, d draw) *protocols.Attack {
	var usable []*protocols.Attack
	for _, name := range clientAttacks {
		if a := sp.attack(name); a != nil {
			usable = append(usable, a)
		}
	}
	for i := range sp.entry.ClientAttacks {
		if s.Membership != nil { // the protocol's own know one set of replicas
			break
		}
		usable = append(usable, &sp.entry.ClientAttacks[i])
	}
	if len(usable) == 0 {
		return nil
	}
	return usable[d.IntN(len(usable))]
}
