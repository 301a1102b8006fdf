// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// standingsKept bounds the history of one provider in one service.
const standingsKept = 64

// Standing is a provider's position in a service from Time until its next Standing.
type Standing struct {
	Time, Stake uint64
	Rep         uint16
	Active      bool
	// Rebuilt marks a standing that was derived from stored verdicts. It has no Rep, and includes later stake increases.
	Rebuilt bool
	// Lost is Offer.Lost.
	Lost uint64
}

// Standings returns the history of each provider of a service, oldest first. It is pruned with the service.
func (v *View) Standings(service market.ID) map[uint64][]Standing { return v.standings[service] }

// recordStanding appends a provider's current standing if that has changed. An offer whose stake has unlocked keeps
// its last stake, so that only slashes and fines lower it. After a restart, such an offer has no standings.
func (v *View) recordStanding(service market.ID, provider uint64) {
	s, ok := v.Service(service)
	if !ok {
		return
	}
	o, exists := v.Offer(service, provider)
	a, _ := v.Account(provider)
	now := Standing{Time: v.Now(), Stake: o.Stake, Rep: a.Rep, Active: s.Active == provider, Lost: o.Lost}
	list := v.standings[service][provider]
	if !exists || o.Penalised {
		if len(list) == 0 {
			return
		}
		last := list[len(list)-1]
		now.Lost = max(o.Lost, last.Lost) // one tick can both fine and unlock
		now.Stake = last.Stake - min(last.Stake, now.Lost-last.Lost)
	}
	if v.standings == nil {
		v.standings = make(map[market.ID]map[uint64][]Standing)
	}
	if v.standings[service] == nil {
		v.standings[service] = make(map[uint64][]Standing)
	}
	if len(list) == 0 {
		list = v.rebuildStandings(service, &s, provider, &o)
	} else if last := list[len(list)-1]; last.Stake == now.Stake && last.Rep == now.Rep && last.Active == now.Active &&
		last.Lost == now.Lost {
		return
	}
	list = append(list, now)
	v.standings[service][provider] = slices.Delete(list, 0, max(0, len(list)-standingsKept))
}

// rebuildStandings undoes the slashes of the verdicts that an offer lists. Earlier verdicts may be on another offer.
func (v *View) rebuildStandings(id market.ID, s *market.Service, provider uint64, o *market.Offer) (list []Standing) {
	stake, length := o.Stake, uint64(s.EpochMS)
	if s.Active == provider && o.Verdicts == 0 && o.Lost == 0 {
		return []Standing{{Time: s.Start + uint64(s.LastSwitch)*length, Stake: stake, Active: true, Rebuilt: true}}
	}
	for epoch, verdicts := s.Epoch, o.Verdicts; epoch > 0 && (verdicts != 0 || stake-o.Stake < o.Lost); epoch-- {
		j, ok := v.Judgement(id, epoch-1)
		if !ok {
			break
		}
		if j.Provider != provider {
			continue
		}
		if len(list) == 0 {
			list = append(list, Standing{Time: j.Due, Stake: stake, Active: s.Active == provider, Rebuilt: true})
		}
		stake += j.Slashed
		list = append(list, Standing{Time: j.Due - length, Stake: stake, Active: true, Rebuilt: true})
		if j.Verdict != market.None {
			verdicts >>= 2
		}
	}
	slices.Reverse(list)
	return list
}

// recordStandings runs at least once per epoch, and so also picks up reputation that was gained or lost elsewhere.
func (v *View) recordStandings(id market.ID, s *market.Service) {
	if s == nil {
		delete(v.standings, id)
	}
	for provider := range v.standings[id] {
		v.recordStanding(id, provider)
	}
}
