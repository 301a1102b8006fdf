// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
)

// maxTopicsPerDevice is the maximum number of topics per device under rules version 5. The limit is needed because the
// sale of a device updates each of its topics.
const maxTopicsPerDevice = 256

func (s *State) topicPut(p *TopicPut) Code {
	d := s.devices.get(p.Device)
	switch {
	case d == nil:
		return ErrDeviceUnknown
	case d.Owner != s.tx.Sender:
		return ErrNotOwner
	case p.Kind != Public && p.Kind != Live:
		return ErrTopicKind
	}
	id := TopicID(s.config.currentChainID, p.Device, p.Topic)
	t := Topic{Device: p.Device, Kind: p.Kind, UnitPrice: p.UnitPrice, UnitMS: p.UnitMS, MinUnits: p.MinUnits}
	switch old, exists := read(s.topics, id); {
	case !s.usesRulesV5():
	case p.Kind == Live && p.UnitMS == 0:
		return ErrUnits
	case !exists && len(s.index.topicsByDevice[p.Device]) >= maxTopicsPerDevice:
		return ErrLimit
	case max(old.UnitMS, old.LongestMS) > p.UnitMS:
		t.LongestMS = max(old.UnitMS, old.LongestMS)
	}
	s.topics.put(id, t)
	s.appendResultID(id)
	return OK
}

// accessBuy sells time on a live topic, and pays the device's current owner. If the consumer already has access, the
// purchased time is added to the end of that grant.
func (s *State) accessBuy(p *AccessBuy) Code {
	t := s.topics.get(p.Topic)
	if t == nil || t.Kind != Live {
		return ErrTopicKind
	}
	d := s.devices.get(t.Device)
	if d.Revoked {
		return ErrRevoked
	}
	if s.usesRulesV5() && (t.Suspended != 0 || t.UnitMS < cmp.Or(p.UnitMS, t.LongestMS, 1) ||
		cmp.Or(p.Payee, d.Owner) != d.Owner) {
		return ErrTermsChanged
	}
	if p.Units == 0 || p.Units < uint32(t.MinUnits) {
		return ErrUnits
	}
	total, fits := mulChecked(uint64(p.Units), t.UnitPrice)
	if !fits || total > p.MaxTotal {
		return ErrMaximumTotal
	}
	if s.accounts.get(s.tx.Sender).Balance < total {
		return ErrFunds
	}
	storesCredential := s.rulesVersion() >= 2
	if storesCredential && len(p.Cred) != SealedSize && len(p.Cred) != 0 {
		return ErrSealed
	}
	now := s.Now()
	g := Grant{Start: now, End: now, Ref: p.Topic, Purchase: true}
	if storesCredential {
		g.Sealed = string(p.Cred)
	}
	k := partyKey{p.Topic, s.tx.Sender}
	if old := s.grants.get(k); old != nil {
		if old.End > now {
			g.Start, g.End = old.Start, old.End
		}
		if g.Sealed == "" { // a repeat buyer may reuse its earlier credential
			g.Sealed = old.Sealed
		}
	}
	span, fits := mulChecked(uint64(p.Units), t.UnitMS)
	if g.End+span < g.End || !fits {
		return ErrOverflow
	}
	g.End += span
	s.debit(s.tx.Sender, total)
	s.credit(d.Owner, total)
	s.grants.put(k, g)
	return OK
}

// AccessCheck reports whether a consumer may read a topic at a time. Every account, including account 0, may read a
// public topic. A live topic requires either a purchased grant for the topic or an auctioned grant for the whole
// device.
func (s *State) AccessCheck(topic ID, consumer, now uint64) bool {
	t := s.topics.get(topic)
	if t == nil {
		return false
	}
	return t.Kind == Public || s.hasGrant(topic, consumer, now) || s.hasGrant(t.Device, consumer, now)
}

func (s *State) hasGrant(object ID, consumer, now uint64) bool {
	g := s.grants.get(partyKey{object, consumer})
	return g != nil && g.Start <= now && now < g.End
}

func (s *State) endGrant(object ID, consumer uint64) {
	if s.hasGrant(object, consumer, s.Now()) {
		s.grants.mut(partyKey{object, consumer}).End = s.Now()
	}
}

// GrantsUntil returns the latest end time among the access grants that would stay in force if the device were sold to
// buyer, or 0 if there are no such grants.
func (s *State) GrantsUntil(device ID, buyer uint64) (end uint64) {
	d, _ := read(s.devices, device)
	for _, object := range append([]ID{device}, s.index.topicsByDevice[device]...) {
		for _, consumer := range s.index.granteesByObject[object] {
			if g := s.grants.get(partyKey{object, consumer}); consumer != d.Owner && consumer != buyer && g.End > s.Now() {
				end = max(end, g.End)
			}
		}
	}
	return end
}
