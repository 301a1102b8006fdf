// SPDX-License-Identifier: Apache-2.0

package marketmodel

import "github.com/edgebft/edgebft/workloads/market"

func (l *Ledger) firmwareAnnounce(p *market.FirmwareAnnounce) market.Code {
	switch {
	case !l.sender().hasRole(market.OEM):
		return market.ErrRole
	case l.makerByModel[p.Model] != l.tx.Sender:
		return market.ErrModel
	case p.Version <= l.latestFirmware[p.Model].Version:
		return market.ErrFirmwareVersion
	}
	l.latestFirmware[p.Model] = market.Firmware{Version: p.Version, ImageHash: p.ImageHash, Size: p.Size, Time: l.now}
	return market.OK
}

func (l *Ledger) firmwareAck(p *market.FirmwareAck) market.Code {
	d := l.devices[p.Device]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case l.sender().key != d.key:
		return market.ErrRole
	}
	last, known := l.latestFirmware[d.model]
	if !known || p.Version != last.Version || p.ImageHash != last.ImageHash {
		return market.ErrFirmwareHash
	}
	d.firmware = last
	d.firmware.Time = l.now
	return market.OK
}

func (l *Ledger) featureUnlock(p *market.FeatureUnlock) market.Code {
	d := l.devices[p.Device]
	if d == nil {
		return market.ErrDeviceUnknown
	}
	owner, maker := l.signedBy(d.owner), l.signedBy(d.maker)
	switch {
	case !owner && !maker, p.Price > 0 && (!owner || !maker):
		return market.ErrNotOwner
	case d.revoked:
		return market.ErrRevoked
	case l.accounts[d.owner].balance < p.Price:
		return market.ErrFunds
	}
	l.accounts[d.owner].balance -= p.Price
	l.accounts[d.maker].balance += p.Price
	f := d.features[p.Feature]
	if maker {
		f.Until, f.Granted = max(f.Until, p.Until), max(f.Granted, p.Until)
	}
	if owner && p.Price == 0 {
		f.Until = p.Until
	}
	d.features[p.Feature] = f
	return market.OK
}
