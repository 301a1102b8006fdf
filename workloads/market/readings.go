// SPDX-License-Identifier: Apache-2.0

package market

// anchorReadings records the Merkle root of a site's readings. The sender must be a gateway whose organisation number
// equals the site number. For the site of a service (see ServiceSite), the active provider may send the anchor. The
// slot must then be the current epoch, because an anchor for another slot could block later providers.
func (s *State) anchorReadings(p *AnchorReadings) Code {
	a := s.accounts.get(s.tx.Sender)
	if !a.Has(Gateway) || a.Org != p.Site || s.usesRulesV5() && len(s.index.servicesBySite[p.Site]) > 0 {
		switch provides, runs := s.senderServesSite(p.Site, p.Slot); {
		case !provides:
			return ErrRole
		case !runs:
			return ErrSlotReplay
		}
	}
	if last := s.lastSlotBySite.get(p.Site); last != nil && p.Slot <= *last {
		return ErrSlotReplay
	}
	s.anchors.put(anchorKey{p.Site, p.Slot}, Anchor{
		Gateway: s.tx.Sender, SlotMS: p.SlotMS, Count: p.Count, Root: p.Root, Sum: p.Sum, Min: p.Min, Max: p.Max, Time: s.Now(), At: s.Position(),
	})
	s.lastSlotBySite.put(p.Site, p.Slot)
	if s.isPruningEnabled() {
		s.pruneAnchors(p.Site)
	}
	return OK
}

// ServiceSite returns the site number under which a service's provider anchors each epoch's data before the data is
// sampled. The anchor's slot is the epoch number.
func ServiceSite(service ID) uint32 {
	return uint32(service[0])<<24 | uint32(service[1])<<16 | uint32(service[2])<<8 | uint32(service[3])
}

// senderServesSite checks the transaction's sender against the active services whose [ServiceSite] equals site. The
// first result is true if the sender is the current provider of such a service. The second result is true if, in
// addition, that service's current epoch number equals slot.
func (s *State) senderServesSite(site uint32, slot uint64) (provides, runs bool) {
	for _, id := range s.index.servicesBySite[site] {
		if v := s.services.get(id); v.State == ServiceActive && v.Active == s.tx.Sender {
			provides = true
			runs = runs || slot == uint64(v.Epoch)
		}
	}
	return provides, runs
}

func (s *State) gatewaySet(p *GatewaySet) Code {
	switch d, gateway := s.devices.get(p.Device), s.accounts.get(p.Gateway); {
	case d == nil:
		return ErrDeviceUnknown
	case d.Owner != s.tx.Sender:
		return ErrNotOwner
	case p.Gateway != 0 && (gateway == nil || !gateway.Has(Gateway)):
		return ErrRole
	}
	s.devices.mut(p.Device).Gateway = p.Gateway
	return OK
}

// readingAppend records a reading. The sender must be the device's own account, or a gateway that acts for the device.
func (s *State) readingAppend(p *ReadingAppend) Code {
	d := s.devices.get(p.Device)
	if d == nil {
		return ErrDeviceUnknown
	}
	a := s.accounts.get(s.tx.Sender)
	if a.Key != d.Key && (!a.Has(Gateway) || s.usesRulesV5() && d.Gateway != s.tx.Sender) {
		return ErrRole
	}
	if d.Revoked {
		return ErrRevoked
	}
	if p.Seq != d.ReadSeq+1 {
		return ErrSequence
	}
	latest := addSat(max(s.wallTimeMS(), s.Now()), s.param(ReadingDrift))
	// A previous reading that was dated by clocks that have since been set back does not block the device.
	misdated := s.hasRewound() && d.ReadTime > latest
	if p.Time <= d.ReadTime && d.ReadSeq > 0 && !misdated || p.Time > latest {
		return ErrTimestamp
	}
	if s.rulesVersion() >= 2 {
		s.keepReading(p)
	}
	s.payTriggeredPolicies(p, d)
	d = s.devices.mut(p.Device)
	d.ReadSeq, d.ReadTime = p.Seq, p.Time
	d.ReadHead = newPreimage(domainReading).bytes(p.Device[:]).bytes(d.ReadHead[:]).u64(p.Seq).u64(p.Time).u64(uint64(p.Value)).u16(p.Unit).hash()
	return OK
}

// keepReading appends a reading to the device's recent readings, and retains only the last ReadingsKept of them.
func (s *State) keepReading(p *ReadingAppend) {
	var old []Reading
	if r := s.readings.get(p.Device); r != nil {
		old = r.Last
	}
	kept := int(s.param(ReadingsKept))
	if kept == 0 {
		s.readings.del(p.Device)
		return
	}
	old = old[max(len(old)-kept+1, 0):]
	last := make([]Reading, 0, len(old)+1)
	last = append(append(last, old...), Reading{p.Seq, p.Time, p.Value, p.Unit})
	s.readings.put(p.Device, Readings{last})
}
