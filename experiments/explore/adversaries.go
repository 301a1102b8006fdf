// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"sort"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// drawAdversaries adds up to maxCount Byzantine replicas to s, and sometimes a Byzantine client. It returns the ids of
// the Byzantine replicas.
func (sp *Space) drawAdversaries(s *scenario.Scenario, st Strategy, maxCount int, horizon time.Duration, d draw) []int {
	count := 0
	if sp.entry.FaultModel != protocols.Crash && len(sp.attacks) > 0 {
		switch st.byzantineLevel {
		case 1:
			count = int(d.between(0, int64(maxCount)))
		case 2:
			count = maxCount
		}
		// Leave room for a disk loss. In an XFT protocol, any other fault needs that room too.
		if st.chainsFaults && (maxCount > 1 && !d.oneIn(4) || sp.entry.FaultModel == protocols.CrossFault) {
			count = max(maxCount-1, 0)
		}
	}
	if count == 0 {
		if st.byzantineLevel > 0 && sp.entry.FaultModel != protocols.Crash && d.oneIn(4) {
			sp.addByzantineClient(s, st, horizon, d)
		}
		return nil
	}
	// Attacks are most effective when a primary runs them, so in half of the schedules the Byzantine replicas are the
	// primaries of the first views.
	byzantine := d.Perm(s.N)[:count]
	if d.oneIn(2) || st.chainsFaults && d.oneIn(2) {
		first := 0
		if st.failsLeaders { // the first leader fails, so also try the primaries of the next views
			first = d.IntN(3)
		}
		for i := range byzantine {
			byzantine[i] = (first + i) % s.N
		}
	}
	sort.Ints(byzantine)
	// Byzantine replicas benefit most from requests that only some replicas can authenticate.
	if (st.attack == "" || st.variesLeaderAndLoad) && (d.oneIn(4) || st.prefersOwnAttacks && d.oneIn(3)) {
		sp.addByzantineClient(s, st, horizon, d)
	}
	together := d.oneIn(2)
	for i := 0; i < len(byzantine); i++ {
		a := &sp.attacks[d.IntN(len(sp.attacks))]
		if own := len(sp.entry.Attacks); own > 0 && (st.prefersOwnAttacks && !d.oneIn(8) || d.oneIn(3)) {
			a = &sp.attacks[d.IntN(own)]
		}
		if st.attack != "" {
			a = sp.findAttack(st.attack)
		}
		if st.reconfigures && st.attack == "" { // protocol-specific attacks assume a fixed membership
			a = sp.findAttack(reconfigurationAttacks[d.IntN(len(reconfigurationAttacks))])
		}
		adv := scenario.Adversary{Attack: a.Name, Options: scenario.Options{Set: drawAttackOptions(a, horizon, d)}}
		if st.chainsFaults && d.oneIn(2) { // attack only the replicas that recover or catch up
			adv.Options.Set["class"], adv.Options.Set["altered"] = protocols.ClassBulk.String(), "1000"
		}
		if st.chainsFaults { // the attack must be active at the moment of each fault
			delete(adv.Options.Set, "after")
			delete(adv.Options.Set, "until")
		}
		members := byzantine[i : i+1]
		if together {
			members, i = byzantine[i:], len(byzantine)
		}
		for _, r := range members {
			adv.Nodes = append(adv.Nodes, replicaNode(r))
		}
		s.Adversaries = append(s.Adversaries, adv)
	}
	return byzantine
}

// drawAttackOptions draws the parameters of an attack. Most attacks last for the whole run; some get a start or an end
// time before GST.
func drawAttackOptions(a *protocols.Attack, horizon time.Duration, d draw) map[string]string {
	set := drawOptions(a.Options, d.timeScaleExponent(), d)
	if a.Name == alterAttack {
		set = map[string]string{
			"plan": d.intString(1, 1_000_000), "altered": oneOf(d, "150", "400", "700", "1000"), "withheld": oneOf(d, "0", "0", "100", "300"),
		}
	}
	for _, o := range a.Options {
		if o.Kind != protocols.OptionDuration {
			continue
		}
		minDuration := time.Duration(0)
		switch o.Name {
		case "after", "until":
			delete(set, o.Name)
			if !d.oneIn(6) {
				continue
			}
			minDuration = horizon / 10
		case "period":
			minDuration = horizon / 50
		default:
			continue
		}
		if set == nil {
			set = make(map[string]string)
		}
		set[o.Name] = formatOption(o, max(o.Min, min(o.Max, int64(d.duration(minDuration, horizon)))))
	}
	return set
}

// alterAttack is the generic attack that treats each message type according to a plan.
const alterAttack = "alter"

// reconfigurationAttacks are the generic attacks for schedules with reconfigurations.
var reconfigurationAttacks = []string{alterAttack, "bad-macs", "double-vote", "equivocate", "forge", "mutate", "replay", "selective", "silent-to", "stale"}

// clientAttacks are the generic attacks that make sense for a client.
var clientAttacks = []string{alterAttack, "bad-macs", "double-vote", "equivocate", "forge", "mutate", "replay", "selective", "silent-to", "stale"}

// addByzantineClient adds a Byzantine client.
func (sp *Space) addByzantineClient(s *scenario.Scenario, st Strategy, horizon time.Duration, d draw) {
	if sp.entry.FaultModel == protocols.Crash {
		return
	}
	a := sp.drawClientAttack(s, d)
	if st.attack == alterAttack && !d.oneIn(3) {
		a = sp.findAttack(alterAttack)
	}
	if a == nil {
		return
	}
	s.Clients++
	s.Adversaries = append(s.Adversaries, scenario.Adversary{
		Nodes: []scenario.Node{scenario.Node(fmt.Sprintf("c%d", s.Clients-1))}, Attack: a.Name,
		Options: scenario.Options{Set: drawAttackOptions(a, horizon, d)},
	})
}

// drawClientAttack returns an attack for a Byzantine client, or nil if none applies.
func (sp *Space) drawClientAttack(s *scenario.Scenario, d draw) *protocols.Attack {
	var usable []*protocols.Attack
	for _, name := range clientAttacks {
		if a := sp.findAttack(name); a != nil {
			usable = append(usable, a)
		}
	}
	for i := range sp.entry.ClientAttacks {
		if s.Membership != nil { // protocol-specific attacks assume a fixed membership
			break
		}
		usable = append(usable, &sp.entry.ClientAttacks[i])
	}
	if len(usable) == 0 {
		return nil
	}
	return usable[d.IntN(len(usable))]
}
