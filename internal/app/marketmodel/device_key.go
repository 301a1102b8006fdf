// SPDX-License-Identifier: Apache-2.0

package marketmodel

import "github.com/edgebft/edgebft/workloads/market"

// needsDeviceKeyRules reports whether a payload has a type or field that was introduced together with device key
// rotation.
func needsDeviceKeyRules(p market.Payload) bool {
	open, ok := p.(*market.ChannelOpen)
	return ok && open.Price != 0 || p.Type() == market.TypeDeviceRekey
}

// deviceWithKey returns the device whose current key is key, or nil. Before version 6 of the rules, it always returns
// nil.
func (l *Ledger) deviceWithKey(key market.Key) *device {
	if l.rulesVersion < 6 {
		return nil
	}
	if d := l.devices[deriveID("", key)]; d != nil && d.key == key {
		return d
	}
	for _, d := range l.rekeyedDevices {
		if d.key == key {
			return d
		}
	}
	return nil
}

// deviceOwnerOf finds the device that has the same key as the account, and returns that device's owner. It returns 0 if
// no device has the key.
func (l *Ledger) deviceOwnerOf(acct uint64) uint64 {
	if d := l.deviceWithKey(l.accounts[acct].key); d != nil {
		return d.owner
	}
	return 0
}

// isKeyBoundToDevice reports whether an account represents a device, so that only a DeviceRekey transaction can change
// the account's key.
func (l *Ledger) isKeyBoundToDevice(acct uint64) bool {
	return l.deviceOwnerOf(acct) != 0 && l.deviceOwnerOf(acct) != acct &&
		!l.accounts[acct].hasRole(^(market.Meter | market.DeviceRole))
}

func (l *Ledger) deviceRekey(p *market.DeviceRekey) market.Code {
	d := l.devices[p.Device]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.owner != l.tx.Sender:
		return market.ErrNotOwner
	case d.revoked:
		return market.ErrRevoked
	case l.accountWithKey(p.Key) != 0, l.deviceWithKey(p.Key) != nil, l.devices[deriveID("", p.Key)] != nil:
		return market.ErrKeyInUse
	}
	if acct := l.accountWithKey(d.key); acct != 0 && l.isKeyBoundToDevice(acct) {
		a := l.accounts[acct]
		l.cancelExpiry(a.pendingRekey.at, market.ExpireRekey, accountObjectID(acct))
		a.pendingRekey.key = p.Key
		l.applyPendingKey(a)
	}
	d.key, d.rekeyPosition, l.rekeyedDevices = p.Key, l.appliedCount, append(l.rekeyedDevices, d)
	return market.OK
}
