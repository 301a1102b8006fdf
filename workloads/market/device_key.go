// SPDX-License-Identifier: Apache-2.0

package market

// DeviceRekey (since version 6) replaces the key of a device, and of the device's account. The owner sends it, and the
// new key signs in RoleDevice. The device keeps its ID.
type DeviceRekey struct {
	Device ID
	Key    Key
}

// Type implements Payload.
func (*DeviceRekey) Type() Type { return TypeDeviceRekey }

func (p *DeviceRekey) fields(c *codec) {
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
		s.dropNextKey(account)
		s.rekey(account, p.Key)
	}
	d.Key, d.Rekeyed = p.Key, s.Position()
	s.devices.replace(p.Device, d)
	return OK
}

// DeviceOf returns the device that has a key now. Its ID is DeviceID(key) unless DeviceRekey installed the key.
func (s *State) DeviceOf(key Key) (ID, bool) {
	if id, ok := s.index.rekeyed[key]; ok {
		return id, true
	}
	id := DeviceID(key)
	if d := s.devices.get(id); d != nil && d.Key == key {
		return id, true
	}
	return ID{}, false
}

// deviceKeyTaken reports whether a key is the first or the current key of a device.
func (s *State) deviceKeyTaken(key Key) bool {
	_, current := s.index.rekeyed[key]
	return current || s.devices.get(DeviceID(key)) != nil
}

// deviceOwner returns the owner of the device that has an account's key. It returns 0 if there is no such device, and
// before soundRules.
func (s *State) deviceOwner(account uint64) uint64 {
	if a := s.accounts.get(account); a != nil && s.sound() {
		if id, ok := s.DeviceOf(a.Key); ok {
			return s.devices.get(id).Owner
		}
	}
	return 0
}

// belongsToDevice reports whether an account's key changes with its device's key, and in no other way. Accounts with
// further roles are excluded, so that the sale of a device never transfers an office or a stake.
func (s *State) belongsToDevice(account uint64) bool {
	owner := s.deviceOwner(account)
	return owner != 0 && owner != account && s.accounts.get(account).Roles&^(Meter|DeviceRole) == 0
}

// trustsKey reports whether a device still has the key that the insurer accepted. Otherwise an insured owner could
// install a key of its own and report a loss.
func (v *Cover) trustsKey(d *Device) bool { return d.Rekeyed <= v.Opened }

// addedFields encodes the fields since version 5. If Rekeyed follows them, they are written even if they are zero.
func (d *Device) addedFields(c *codec) {
	if !c.hasGroup6(d.Rekeyed != 0, 16) {
		c.added(&d.WindowMS, &d.Gateway)
		decoded(c, &d.Rekeyed, 0)
		return
	}
	c.u64(&d.WindowMS)
	c.u64(&d.Gateway)
	c.added(&d.Rekeyed)
}
