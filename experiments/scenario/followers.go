// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/protocols"
)

const (
	rosterLedger = "ledger"
	rosterSigned = "signed"

	maxRelays = enrol.MaxRelays
	// maxLeavesPerRelay is half of the 512 subscribers that a relay accepts, so a scenario never fills all relays.
	maxLeavesPerRelay = 256
	// rosterWarmupRounds is the number of gossip rounds in three terms. A term is the lifetime of one signed roster (the
	// list of gossip members). Relays join PAG within that time.
	rosterWarmupRounds = 3 * 8
	// Defaults of a real cluster: the length of a gossip round if the network is wider than a LAN, and the length to
	// which a round may grow on slow links.
	wanRoundLength, maxAdaptiveRoundLength = strict.Duration(enrol.DefaultRound), strict.Duration(enrol.MaxAdaptiveRound)
)

// Tiered reports whether the gossip members are relays and leaves, like the followers of a real cluster. The first
// g.Nodes members are then relays, and the next g.Leaves are leaves. The scenario must be resolved.
func (g *Gossip) Tiered() bool { return g != nil && g.Roster == rosterSigned }

// resolveFollowers chooses the kind of roster (the list of gossip members), and gives relays the defaults of a real
// cluster.
func (s *Scenario) resolveFollowers(c *Catalog) error {
	g := s.Gossip
	switch {
	case g == nil:
		return nil
	case !g.Blocks() && g.Leaves > 0:
		return s.doc.Errorf("gossip.leaves", "leaves follow blocks, not a stream; set gossip.content to blocks")
	case !g.Blocks() && g.Roster != "":
		return s.doc.Errorf("gossip.roster", "a stream has no roster; set gossip.content to blocks, or leave roster out")
	case !g.Blocks():
		return nil
	}
	if s.Mode == Sim && g.Way == WayPAG && g.Leaves == 0 && !c.Explores && !g.Tiered() {
		g.Roster = "" // the cell id does not depend on whether this default is written out
		return nil
	}
	if g.Roster == rosterLedger {
		return s.doc.Errorf("gossip.roster", "roster: ledger needs mode: sim, way: pag and no leaves, and "+
			"edgebft check does not support it; write signed, or leave roster out")
	}
	if !g.Regular && s.doc.HasKey("gossip.regular") {
		return s.doc.Errorf("gossip.regular", "relays always use a regular graph; leave regular out")
	}
	g.Roster, g.Regular = rosterSigned, true
	if g.Round == 0 {
		if g.Way == WayPAG {
			g.MaxRound = cmp.Or(g.MaxRound, maxAdaptiveRoundLength)
		}
		g.Round = wanRoundLength
		if name := cmp.Or(s.Topology, c.DefaultTopology, "lan"); name == "lan" || name == "real" {
			g.Round = strict.Duration(enrol.LANRound)
		}
	}
	s.applyBlockDefaults()
	return s.checkFollowers()
}

// relayWarmup returns the time that relays need to join the PAG gossip. Outside a LAN, it assumes that all gossip
// rounds of the first term (the lifetime of a membership list) may have the maximum length.
func (g *Gossip) relayWarmup() strict.Duration {
	warmup := g.Round * (rosterWarmupRounds + 1)
	if g.Round >= wanRoundLength {
		return max(warmup, g.Round+g.MaxRound*(8+1))
	}
	return warmup
}

// applyBlockDefaults sets the block options to the values that a real cluster with relays uses, unless the scenario
// sets the block size. The protocols' own defaults are unsuitable: they either disable blocks, or make blocks so large
// that a light load takes minutes to fill one.
func (s *Scenario) applyBlockDefaults() {
	if _, given := s.Options.Set[BlockOption]; given || !s.Certifies() {
		return
	}
	set := map[string]string{BlockOption: strconv.Itoa(enrol.DefaultBlock)}
	for _, o := range s.entry.Options {
		if o.Name == "certificates" {
			set[o.Name] = strconv.Itoa(enrol.DefaultCertificates)
		}
	}
	maps.Copy(set, s.Options.Set) // copy, because a copy of the scenario may share the map
	s.Options.Set = set
}

// resolveValidatorAttack looks up the adversary's attack among the attacks that validators can run against followers.
// It returns nil for other attacks, including a protocol's own attack of the same name.
func (s *Scenario) resolveValidatorAttack(c *Catalog, a *Adversary, path string) (*protocols.Attack, error) {
	attacks, named := relay.ValidatorAttacks(nil), func(x protocols.Attack) bool { return x.Name == a.Attack }
	i := slices.IndexFunc(attacks, named)
	if i < 0 || slices.ContainsFunc(c.attacks(s.entry), named) {
		return nil, nil
	}
	if !s.Gossip.Tiered() {
		return nil, s.doc.Errorf(path+".attack",
			"%s attacks relays and leaves; set gossip.content to blocks and gossip.roster to signed", a.Attack)
	}
	for _, n := range a.Nodes {
		if _, ok := n.Replica(); !ok {
			return nil, s.doc.Errorf(path+".nodes", "%s is an attack of validators; name a replica instead of %s", a.Attack, n)
		}
	}
	return &attacks[i], nil
}

// checkFollowers rejects configurations of relays and leaves that a real cluster does not support.
func (s *Scenario) checkFollowers() error {
	switch g := s.Gossip; {
	case g.Way == WayLedger:
		return s.doc.Errorf("gossip.way", "way: ledger carries only a stream; for blocks choose pag, push or unicast")
	case g.Way != WayPAG && s.Mode != Sim:
		return s.doc.Errorf("gossip.way", "real relays run way: pag, not %s; leave way out, or write mode: sim", g.Way)
	case g.Nodes > maxRelays:
		return s.doc.Errorf("gossip.nodes", "%d relays exceed the limit of %d; add further followers as gossip.leaves",
			g.Nodes, maxRelays)
	case g.Nodes+g.Leaves > protocols.MaxReplicas:
		return s.doc.Errorf("gossip.leaves", "%d relays and %d leaves exceed the limit of %d followers; use fewer leaves",
			g.Nodes, g.Leaves, protocols.MaxReplicas)
	case g.Way != WayUnicast && g.Leaves > g.Nodes*maxLeavesPerRelay:
		return s.doc.Errorf("gossip.leaves", "%d leaves exceed the limit of %d per relay; raise gossip.nodes from %d to %d",
			g.Leaves, maxLeavesPerRelay, g.Nodes, (g.Leaves-1)/maxLeavesPerRelay+1)
	}
	return nil
}
