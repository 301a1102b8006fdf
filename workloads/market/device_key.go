// SPDX-License-Identifier: Apache-2.0

package market

// DeviceRekey (since version 6) replaces the key of a device, and of the device's account. The owner sends it, and the
// new key also signs it, with RoleDevice. The device keeps its ID.
type DeviceRekey struct {
	Device ID
	Key    Key
}

// Type implements Payload.
func (*DeviceRekey) Type() Type { return TypeDeviceRekey }

func (p *DeviceRekey) encodeOrDecode(c *codec) {
	c.id(&p.Device)
	c.key(&p.Key)
}

func (p *DeviceRekey) newKey() Key { return p.Key }

func (s *State) deviceRekey(p *DeviceRekey) Code {
	d, exists := read(s.devices, p.Device)
	switch {
	case !exists:
		return ErrDeviceUnknown
	case d.Owner != s.tx.Sender:
		return ErrNotOwner
	case d.Revoked:
		return ErrRevoked
	case s.AccountOf(p.Key) != 0 || s.deviceKeyTaken(p.Key):
		return ErrKeyInUse
	}
	if account := s.AccountOf(d.Key); s.belongsToDevice(account) {
		s.cancelPendingKey(account)
		s.rekey(account, p.Key)
	}
	d.Key, d.Rekeyed = p.Key, s.Position()
	s.devices.replace(p.Device, d)
	return OK
}

// DeviceOf returns the device whose current key is the given key. The result equals DeviceID(key), unless a DeviceRekey
// installed the key.
func (s *State) DeviceOf(key Key) (ID, bool) {
	if id, ok := s.index.rekeyedDevices[key]; ok {
		return id, true
	}
	id := DeviceID(key)
	if d := s.devices.get(id); d != nil && d.Key == key {
		return id, true
	}
	return ID{}, false
}

// deviceKeyTaken reports whether a key is the original or the current key of any device.
func (s *State) deviceKeyTaken(key Key) bool {
	_, current := s.index.rekeyedDevices[key]
	return current || s.devices.get(DeviceID(key)) != nil
}

// ownerOfDeviceAccount finds the device that has the same key as the account, and returns the device's owner. It
// returns 0 if there is no such device, or if the ledger's rules are older than rules version 6.
func (s *State) ownerOfDeviceAccount(account uint64) uint64 {
	if a := s.accounts.get(account); a != nil && s.usesRulesV6() {
		if id, ok := s.DeviceOf(a.Key); ok {
			return s.devices.get(id).Owner
		}
	}
	return 0
}

// belongsToDevice reports whether the account is a device's own account, whose key changes only together with the
// device's key. An account with roles other than Meter and DeviceRole does not qualify, so that the sale of a device
// never transfers a privileged role or a stake.
func (s *State) belongsToDevice(account uint64) bool {
	owner := s.ownerOfDeviceAccount(account)
	return owner != 0 && owner != account && s.accounts.get(account).Roles&^(Meter|DeviceRole) == 0
}

// isDeviceKeyUnchanged reports whether the device's key is unchanged since the insurance policy was opened. Without
// this check, an insured owner could install its own key and report a false loss.
func (v *Cover) isDeviceKeyUnchanged(d *Device) bool { return d.Rekeyed <= v.Opened }

// encodeOrDecodeOptional handles the fields added since version 5 of the rules. If Rekeyed is nonzero, WindowMS and
// Gateway are written even if they are zero.
func (d *Device) encodeOrDecodeOptional(c *codec) {
	if !c.hasV6Fields(d.Rekeyed != 0, 16) {
		c.optionalV5Fields(&d.WindowMS, &d.Gateway)
		setIfDecoding(c, &d.Rekeyed, 0)
		return
	}
	c.u64(&d.WindowMS)
	c.u64(&d.Gateway)
	c.optionalV5Fields(&d.Rekeyed)
}
