// SPDX-License-Identifier: Apache-2.0

package market

func (s *State) firmwareAnnounce(p *FirmwareAnnounce) Code {
	m, last := s.models.get(p.Model), s.announcedFirmware.get(p.Model)
	switch {
	case !s.accounts.get(s.tx.Sender).Has(OEM):
		return ErrRole
	case m == nil || m.OEM != s.tx.Sender:
		return ErrModel
	case p.Version == 0 || last != nil && p.Version <= last.Version:
		return ErrFirmwareVersion
	}
	s.announcedFirmware.put(p.Model, Firmware{p.Version, p.ImageHash, p.Size, s.Now()})
	return OK
}

func (s *State) firmwareAck(p *FirmwareAck) Code {
	d := s.devices.get(p.Device)
	if d == nil {
		return ErrDeviceUnknown
	}
	if s.accounts.get(s.tx.Sender).Key != d.Key {
		return ErrRole
	}
	last := s.announcedFirmware.get(d.Model)
	if last == nil || last.Version != p.Version || last.ImageHash != p.ImageHash {
		return ErrFirmwareHash
	}
	s.installedFirmware.put(p.Device, Firmware{p.Version, p.ImageHash, last.Size, s.Now()})
	return OK
}

// featureUnlock lets the owner switch a feature on and off. The device's maker can only extend the feature's expiry
// time, and so cannot revoke a paid feature.
func (s *State) featureUnlock(p *FeatureUnlock) Code {
	d := s.devices.get(p.Device)
	if d == nil {
		return ErrDeviceUnknown
	}
	sender, other := s.tx.Sender, s.signerWithRole(RoleCounterparty)
	owner, maker := d.Owner == sender || d.Owner == other, d.OEM == sender || d.OEM == other
	switch {
	case !owner && !maker, p.Price > 0 && !(owner && maker):
		return ErrNotOwner
	case d.Revoked:
		return ErrRevoked
	case s.accounts.get(d.Owner).Balance < p.Price:
		return ErrFunds
	}
	s.debit(d.Owner, p.Price)
	s.credit(d.OEM, p.Price)
	k := partyKey{p.Device, uint64(p.Feature)}
	v, _ := read(s.features, k)
	if maker {
		v.Until, v.Granted = max(v.Until, p.Until), max(v.Granted, p.Until)
	}
	if owner && p.Price == 0 {
		v.Until = p.Until
	}
	s.features.replace(k, v)
	return OK
}
