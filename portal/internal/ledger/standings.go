// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// maxStandings is the maximum number of Standing entries per provider and service.
const maxStandings = 64

// Standing records a provider's stake and reputation, and whether it is a service's active provider. The values apply
// from Time until the provider's next Standing.
type Standing struct {
	Time, Stake uint64
	Rep         uint16
	Active      bool
	// Rebuilt is true if the entry was reconstructed from stored verdicts. Rep is then unset. Stake may be too high,
	// because it includes any stake that the provider added after Time.
	Rebuilt bool
	// Lost is the stake that the provider's offer has lost so far; see market.Offer.Lost.
	Lost uint64
}

// Standings returns the history of each provider of a service, oldest first. The histories are pruned together with the
// service.
func (v *View) Standings(service market.ID) map[uint64][]Standing { return v.standings[service] }

// recordStanding appends a provider's current [Standing] to its history if any value has changed.
//
// The stake in the history drops only for slashes and fines. When an offer's stake is unlocked, the history therefore
// keeps the last amount. The history of an unlocked offer is lost when the portal restarts.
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
		// Still record a new loss, because the clock tick that unlocks the stake may also fine the provider.
		now.Lost = max(o.Lost, last.Lost)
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
	v.standings[service][provider] = slices.Delete(list, 0, max(0, len(list)-maxStandings))
}

// rebuildStandings reconstructs the history of a provider's stake from the stored verdicts. It starts with the current
// stake, walks backwards through the epochs, and undoes each slash. It stops once it has accounted for all verdicts and
// losses that are recorded in the offer o, because earlier verdicts may belong to a previous offer.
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

// recordStandings updates the history of every provider of a service, or deletes the histories if s is nil. It runs at
// least once per epoch, so it also records reputation that a provider gained or lost outside this service.
func (v *View) recordStandings(id market.ID, s *market.Service) {
	if s == nil {
		delete(v.standings, id)
	}
	for provider := range v.standings[id] {
		v.recordStanding(id, provider)
	}
}
