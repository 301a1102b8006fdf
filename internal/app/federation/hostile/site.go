// SPDX-License-Identifier: Apache-2.0

package hostile

import (
	"math/rand/v2"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/forge"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Attacks of a Site. The hub must react to Impersonate and Overdraw by freezing the site.
const (
	Spend       = "spend"        // pays out some or all of the collateral that the hub holds for the site
	FalseReturn = "false-return" // returns a payment that it never received
	Flood       = "flood"        // sends payments that the hub must return, and never acknowledges the returns
	FalseAck    = "false-ack"    // acknowledges packets that it has not accepted, or that do not exist
	FalseEpoch  = "false-epoch"  // proves a reconfiguration that did not happen
	Impersonate = "impersonate"  // pays or returns in the name of another ledger
	Overdraw    = "overdraw"     // pays more than the collateral that the hub holds for the site
)

// SiteAttacks lists the attacks of a Site.
func SiteAttacks() []string {
	return []string{Spend, FalseReturn, Flood, FalseAck, FalseEpoch, Impersonate, Overdraw}
}

// Site is an attacker that holds the keys of all validators of one site ledger. It signs invented states and presents
// them to the hub. The site's real ledger keeps running, so the hub is offered two conflicting histories.
type Site struct {
	Own, Hub *Ledger
	// Others lists all ledgers except the attacker's own site.
	Others []*Ledger
	Rand   *rand.Rand
}

// Attack returns an operation for the hub, or nil if the attack is impossible at present.
func (s *Site) Attack(name string) []byte {
	header, row := s.expectedHeader()
	if row == nil {
		return nil
	}
	backing, acks := row.Backing(header.Receiver), row.Acked
	p, count := newPayment(s.Own, pickRandom(s.Rand, s.Others), 1), 1
	switch name {
	case Spend:
		p.Amount = max(backing>>s.Rand.IntN(8), 1)
	case FalseReturn:
		p = s.asReturn(p)
	case Flood:
		p.Key, count = [32]byte{}, 2*min(int(row.Terms.Window), 8)+1
	case FalseAck:
		acks, count = row.Out.Count+s.Rand.Uint64N(2), 0
	case FalseEpoch:
		return s.forgeReconfiguration(header)
	case Impersonate:
		if p.From = pickRandom(s.Rand, s.Others).Chain(); s.Rand.IntN(2) == 0 {
			p = s.asReturn(p)
		}
	case Overdraw:
		count, p.Amount = 2, pickRandom(s.Rand, []uint64{backing/2 + 1, backing, backing + 1, 1 << 63, ^uint64(0)})
		if s.Rand.IntN(3) == 0 {
			p = s.asReturn(p)
		}
	default:
		return nil
	}
	return s.Own.Keys.Sign(forge.Delivery(header, row, acks, slices.Repeat([]federation.Packet{p}, count)...))
}

// expectedHeader returns a header with the validators that the hub currently expects from this site, and the hub's
// entry for the site. The entry is nil if no such header can be built.
func (s *Site) expectedHeader() (federation.Header, *federation.Peer) {
	k := s.Hub.peerKey(s.Own)
	source, row := s.Own.Source(), s.Hub.Peer(k)
	if source != nil && row != nil {
		if v, ok := s.Own.validatorsKnownTo(row, source); ok {
			return federation.Header{Receiver: k, Validators: v}, row
		}
	}
	return federation.Header{}, nil
}

// asReturn disguises a payment as a returned payment that travels in the same direction. The result has a low nonce,
// which a real payment is likely to have used. Sometimes the result names an account that does not exist.
func (s *Site) asReturn(p federation.Packet) federation.Packet {
	p.Kind, p.From, p.To, p.Nonce = federation.ReturnUnknownKey, p.To, p.From, s.Rand.Uint64N(4)
	if s.Rand.IntN(4) == 0 {
		p.Account = 0
	}
	return p
}

func (s *Site) forgeReconfiguration(h federation.Header) []byte {
	next := *h.Validators.Record
	next.Epoch++
	s.Own.inventedValidators = append(s.Own.inventedValidators,
		federation.Validators{Cluster: h.Validators.Cluster, Record: &next})
	return (&federation.Update{Header: h, Links: []epoch.Link{s.Own.Keys.Link(next.Members, &next)}}).Encode()
}
