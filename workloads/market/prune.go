// SPDX-License-Identifier: Apache-2.0

package market

import "slices"

// Since version 3 of the rules a ledger keeps what somebody can still act on or prove something with, and forgets the rest:
// bids a day after their auction, votes with the verdict, all but the last verdicts of a service, and after the time of
// retention services that ended and anchors. Money never depends on what is forgotten.

const (
	// bidsKept is for how many ms the bids of an auction stay that is over: bidders who were away learn what became of theirs.
	bidsKept = day
	// verdictsKept is how many of the last verdicts of a service stay.
	verdictsKept = 64
	// anchorsAtOnce bounds the anchors that go with one transaction or entry of the expiry queue.
	anchorsAtOnce = 64
)

func (s *State) forgets() bool { return s.rules() >= 3 }

// forgetBids drops the bids of an auction that ended. It names its winner and the price.
func (s *State) forgetBids(id ID) {
	for _, b := range slices.Clone(s.index.bidders[id]) {
		s.bids.del(partyKey{id, b})
	}
}

// retireAuction has an auction that ended forgotten after the time of retention, and its bids earlier.
func (s *State) retireAuction(id ID, a *Auction) {
	wait := s.param(TRetain)
	if s.forgets() && a.Bids > 0 {
		wait = min(wait, bidsKept)
	}
	s.schedule(addSat(s.Now(), wait), ExpirePrune, id)
}

// forgetAuction drops an auction, or if it still has bids these first.
func (s *State) forgetAuction(id ID) {
	bids := len(s.index.bidders[id]) > 0
	s.forgetBids(id)
	if rest := s.param(TRetain) - min(s.param(TRetain), bidsKept); s.forgets() && bids && rest > 0 {
		s.schedule(addSat(s.Now(), rest), ExpirePrune, id)
		return
	}
	s.auctions.del(id)
}

// forgetEpochs drops the votes on an epoch that was judged, and the verdicts that have become old by that: those of
// epochs before judged-verdictsKept, of which the ones before from-verdictsKept are gone.
func (s *State) forgetEpochs(id ID, epoch, from, judged uint32) {
	for _, voter := range s.verdicts.get(epochKey{id, epoch}).Panel {
		s.votes.del(voteKey{id, epoch, voter})
	}
	for e := from - min(from, verdictsKept); e < judged-min(judged, verdictsKept); e++ {
		s.verdicts.del(epochKey{id, e})
	}
}

// retireService has a service that ended forgotten after the time of retention, and not before the last stake of
// its providers is free.
func (s *State) retireService(id ID) {
	at := addSat(s.Now(), s.param(TRetain))
	for _, acc := range s.index.offerers[id] {
		at = max(at, s.removalTime(id, s.offers.get(partyKey{id, acc})))
	}
	s.schedule(at, ExpirePrune, id)
}

// forgetService drops a service with its anchors and last verdicts, and the panels that genesis has planned for epochs that
// never came. Of many anchors some go at each tick.
func (s *State) forgetService(id ID, v *Service) {
	site := ServiceSite(id)
	if s.forgetAnchors(site) {
		s.schedule(addSat(s.Now(), 1), ExpirePrune, id)
		return
	}
	if len(s.index.anchored[site]) == 0 && len(s.index.sites[site]) == 1 {
		s.sites.del(site)
	}
	for e := v.Judged - min(v.Judged, verdictsKept); ; e++ {
		k := epochKey{id, e}
		if s.verdicts.get(k) == nil {
			break
		}
		s.verdicts.del(k)
	}
	s.services.del(id)
}

// forgetAnchors drops the anchors of a site whose time of retention is over, but not those that an epoch is still to be judged
// by. It reports whether there are more.
func (s *State) forgetAnchors(site uint32) (more bool) {
	for range anchorsAtOnce {
		if !s.oldAnchor(site) {
			return false
		}
		s.anchors.del(anchorKey{site, s.index.anchored[site][0]})
	}
	return s.oldAnchor(site)
}

// oldAnchor reports whether nobody needs the oldest anchor of a site, if there is one.
func (s *State) oldAnchor(site uint32) bool {
	slots := s.index.anchored[site]
	if len(slots) == 0 || addSat(s.anchors.get(anchorKey{site, slots[0]}).Time, s.param(TRetain)) > s.Now() {
		return false
	}
	return !slices.ContainsFunc(s.index.sites[site], func(id ID) bool {
		v := s.services.get(id)
		return v.State != ServiceEnded && slots[0]+verdictsKept >= uint64(v.Judged)
	})
}
