// SPDX-License-Identifier: Apache-2.0

package market

import "cmp"

func (s *State) modelPut(p *ModelPut) Code {
	if !s.accounts.get(s.tx.Sender).Has(OEM) {
		return ErrRole
	}
	if m := s.models.get(p.Model); m != nil && m.OEM != s.tx.Sender {
		return ErrModel
	}
	s.models.put(p.Model, Model{OEM: s.tx.Sender, TDSchema: p.TDSchema, Class: p.Class, Caps: p.Caps})
	return OK
}

func (s *State) deviceRegister(p *DeviceRegister) Code {
	oem := s.tx.Sender
	if !s.accounts.get(oem).Has(OEM) {
		return ErrRole
	}
	m := s.models.get(p.Model)
	if m == nil {
		return ErrModel
	}
	if m.OEM != oem {
		return ErrOEMMismatch
	}
	return s.storeDevice(p, m, s.signerWithRole(RoleOwner))
}

// storeDevice stores a new device, which the maker of the device's model has approved.
func (s *State) storeDevice(p *DeviceRegister, m *Model, owner uint64) Code {
	id, oem := DeviceID(p.DeviceKey), m.OEM
	if _, taken := s.index.rekeyedDevices[p.DeviceKey]; taken || s.devices.get(id) != nil {
		return ErrDeviceExists
	}
	d := Device{
		Key: p.DeviceKey, Model: p.Model, Class: m.Class, OEM: oem, Owner: oem, TDHash: p.TDHash,
		Lat: p.Lat, Lon: p.Lon, Caps: p.Caps, Attrs: append([]Attr(nil), p.Attrs...),
		Head: LinkGenesis(s.config.currentChainID, id, oem),
	}
	stored := s.devices.put(id, d)
	if owner != oem {
		s.transferDevice(id, stored, owner, 0)
	}
	s.appendResultID(id)
	return OK
}

// transferDevice transfers a device to its next owner, and appends the transfer to the device's ownership chain.
func (s *State) transferDevice(id ID, d *Device, to, price uint64) {
	now := s.Now()
	l := Link{From: d.Owner, To: to, Price: price, Time: now, Hash: NextLink(d.Head, d.Owner, to, now)}
	s.ownershipLinks.put(linkKey{id, d.Hops}, l)
	d.Head = l.Hash
	d.Hops++
	d.Owner = to
	d.CheckedIn = false
}

func (s *State) deviceCheckIn(p *DeviceCheckIn) Code {
	d := s.devices.get(p.Device)
	switch {
	case d == nil:
		return ErrDeviceUnknown
	case d.Owner != s.tx.Sender:
		return ErrNotOwner
	case d.Revoked:
		return ErrRevoked
	}
	d = s.devices.mut(p.Device)
	d.CheckedIn = true
	d.Flags, d.MinPrice, d.HourPrice, d.Term, d.WindowMS = p.Flags, p.MinPrice, p.HourPrice, p.Term, p.WindowMS
	return OK
}

func (s *State) deviceCheckOut(p *DeviceCheckOut) Code {
	d := s.devices.get(p.Device)
	switch {
	case d == nil:
		return ErrDeviceUnknown
	case d.Owner != s.tx.Sender:
		return ErrNotOwner
	case d.LiveAuction != ID{} && (s.rulesVersion() < 2 || s.auctions.get(d.LiveAuction).Bids > 0):
		return ErrBusy
	}
	if d.LiveAuction != (ID{}) { // cancel the auction, which has no bids, so that its requester cannot block the device
		s.abandonAuction(d.LiveAuction)
	}
	s.devices.mut(p.Device).CheckedIn = false
	return OK
}

// deviceDescribe replaces a device's description. It fails during a live auction, because bidders rely on the
// description.
func (s *State) deviceDescribe(p *DeviceDescribe) Code {
	d := s.devices.get(p.Device)
	switch {
	case d == nil:
		return ErrDeviceUnknown
	case d.Owner != s.tx.Sender:
		return ErrNotOwner
	case d.Revoked:
		return ErrRevoked
	case d.LiveAuction != ID{}:
		return ErrBusy
	}
	d = s.devices.mut(p.Device)
	d.TDHash, d.Lat, d.Lon, d.Caps, d.Attrs = p.TDHash, p.Lat, p.Lon, p.Caps, append([]Attr(nil), p.Attrs...)
	return OK
}

// ownershipTransfer sells a device. It checks PrevLink before the owner, so that selling a device twice fails with
// ErrStaleLink rather than ErrNotOwner.
func (s *State) ownershipTransfer(p *OwnershipTransfer) Code {
	d := s.devices.get(p.Device)
	switch {
	case d == nil:
		return ErrDeviceUnknown
	case d.Head != p.PrevLink:
		return ErrStaleLink
	case d.Owner != s.tx.Sender:
		return ErrNotOwner
	case d.Revoked:
		return ErrRevoked
	case d.LiveAuction != ID{}, len(s.servicesServedBy(p.Device)) > 0:
		return ErrBusy
	case d.Key == s.accounts.get(d.Owner).Key && s.usesRulesV6():
		// Reject the sale: the seller's account has the same key as the device, so the buyer could take over that account
		// with a DeviceRekey.
		return ErrBusy
	case s.accounts.get(p.To).Balance < p.Price:
		return ErrFunds
	case s.usesRulesV5() && s.GrantsUntil(p.Device, p.To) > cmp.Or(p.GrantsUntil,
		addSat(s.Now(), s.param(GrantTerm))):
		return ErrTermsChanged
	}
	if s.usesRulesV5() {
		s.endSellerRights(p.Device)
	}
	s.debit(p.To, p.Price)
	s.credit(s.tx.Sender, p.Price)
	s.transferDevice(p.Device, s.devices.mut(p.Device), p.To, p.Price)
	return OK
}

// endSellerRights prepares a device for its sale. It ends the seller's access grants, removes the gateway and suspends
// the seller's prices. Third parties keep the access that they paid for.
func (s *State) endSellerRights(device ID) {
	d := s.devices.mut(device)
	d.Gateway = 0
	s.endGrant(device, d.Owner)
	for _, topic := range s.index.topicsByDevice[device] {
		s.endGrant(topic, d.Owner)
		if s.topics.get(topic).Kind == Live {
			s.topics.mut(topic).Suspended = s.Position()
		}
	}
	if t := s.tariffs.mut(device); t != nil {
		// Invalidate the current revision of the charging tariff, because drivers accepted that revision with the seller as
		// payee.
		t.Revision++
	}
}

func (s *State) deviceRevoke(p *DeviceRevoke) Code {
	d := s.devices.get(p.Device)
	if d == nil {
		return ErrDeviceUnknown
	}
	switch {
	// revoking must not let a provider avoid a verdict
	case d.Owner == s.tx.Sender && len(s.servicesServedBy(p.Device)) > 0:
		return ErrBusy
	case d.OEM == s.tx.Sender:
	case s.usesRulesV5() && d.Owner != s.tx.Sender, !s.usesRulesV5() && !s.accounts.get(s.tx.Sender).Has(Registrar):
		return ErrRole
	case s.usesRulesV5() && d.LiveAuction != ID{}: // revoking must not let the owner cancel bids
		return ErrBusy
	}
	if d.Revoked {
		return OK // keep the reason of the first revocation
	}
	d = s.devices.mut(p.Device)
	d.Revoked, d.Reason, d.CheckedIn = true, p.Reason, false
	s.markDeviceUnserved(p.Device)
	if live := d.LiveAuction; live != (ID{}) {
		s.abandonAuction(live)
	}
	return OK
}
