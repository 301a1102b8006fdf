// SPDX-License-Identifier: Apache-2.0

package marketmodel

import "github.com/edgebft/edgebft/workloads/market"

// needsDeviceKeyRules reports whether a payload has a type or field that came with the rules on device keys.
func needsDeviceKeyRules(p market.Payload) bool {
	open, ok := p.(*market.ChannelOpen)
	return ok && open.Price != 0 || p.Type() == market.TypeDeviceRekey
}

// deviceWith returns the device that has a key now, or nil. Versions before 6 never search by key.
func (l *Ledger) deviceWith(key market.Key) *device {
	if l.rules < 6 {
		return nil
	}
	if d := l.devices[deriveID("", key)]; d != nil && d.key == key {
		return d
	}
	for _, d := range l.rekeyed {
		if d.key == key {
			return d
		}
	}
	return nil
}

// ownerFor returns the owner of the device that has an account's key, or 0.
func (l *Ledger) ownerFor(acct uint64) uint64 {
	if d := l.deviceWith(l.accounts[acct].key); d != nil {
		return d.owner
	}
	return 0
}

// followsDevice reports whether only DeviceRekey changes an account's key.
func (l *Ledger) followsDevice(acct uint64) bool {
	return l.ownerFor(acct) != 0 && l.ownerFor(acct) != acct && !l.accounts[acct].has(^(market.Meter | market.DeviceRole))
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
	case l.accountWithKey(p.Key) != 0, l.deviceWith(p.Key) != nil, l.devices[deriveID("", p.Key)] != nil:
		return market.ErrKeyInUse
	}
	if acct := l.accountWithKey(d.key); acct != 0 && l.followsDevice(acct) {
		a := l.accounts[acct]
		l.unschedule(a.next.at, market.ExpireRekey, accountObjectID(acct))
		a.next.key = p.Key
		l.applyPendingKey(a)
	}
	d.key, d.rekeyed, l.rekeyed = p.Key, l.applied, append(l.rekeyed, d)
	return market.OK
}
