// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

func (l *Ledger) deviceClaim(p *market.DeviceClaim) market.Code {
	oem, known := l.makerByModel[p.Model]
	id, maker := deriveID("", p.DeviceKey), l.accounts[oem]
	switch {
	case !known:
		return market.ErrModel
	case maker == nil, !maker.hasRole(market.OEM), !l.verify(protocols.SigCheck{
		Key: maker.key, Message: encodeFields("BFTMKT/device/v1", l.ownChainID, p.Model, p.DeviceKey),
		Signature: slices.Clone(p.Certificate[:]),
	}):
		return market.ErrOEMMismatch
	case l.devices[id] != nil, l.deviceWithKey(p.DeviceKey) != nil:
		return market.ErrDeviceExists
	}
	l.addDevice(p.DeviceKey, p.Model, l.tx.Sender).metadata = metadata{p.TDHash, p.Lat, p.Lon, p.Caps, p.Attrs}
	l.resultBody = id[:]
	return market.OK
}
