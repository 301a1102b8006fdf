// SPDX-License-Identifier: Apache-2.0

package market

// FirmwareAnnounce names the newest firmware of a model.
type FirmwareAnnounce struct {
	Model     ID
	Version   uint32
	ImageHash Hash
	Size      uint32 // bytes
}

// Type implements Payload.
func (*FirmwareAnnounce) Type() Type { return TypeFirmwareAnnounce }

func (p *FirmwareAnnounce) encodeOrDecode(c *codec) {
	c.id(&p.Model)
	c.u32(&p.Version)
	c.hash(&p.ImageHash)
	c.u32(&p.Size)
}

// FirmwareAck is a device's confirmation that it runs the latest announced firmware.
type FirmwareAck struct {
	Device    ID
	Version   uint32
	ImageHash Hash
}

// Type implements Payload.
func (*FirmwareAck) Type() Type { return TypeFirmwareAck }

func (p *FirmwareAck) encodeOrDecode(c *codec) {
	c.id(&p.Device)
	c.u32(&p.Version)
	c.hash(&p.ImageHash)
}

// FeatureUnlock enables a feature of a device until a given time. If Price is not 0, both the owner and the maker must
// sign, one as the sender and the other with RoleCounterparty.
type FeatureUnlock struct {
	Device  ID
	Feature uint16
	Until   uint64
	Price   uint64
}

// Type implements Payload.
func (*FeatureUnlock) Type() Type { return TypeFeatureUnlock }

func (p *FeatureUnlock) encodeOrDecode(c *codec) {
	c.id(&p.Device)
	c.u16(&p.Feature)
	c.u64(&p.Until)
	c.u64(&p.Price)
}

func (p *FeatureUnlock) needsPartnerSignature() (may, must bool) { return p.Price > 0, p.Price > 0 }

// Firmware is a row of table 1C (a model's latest announced firmware) or table 1D (a device's installed firmware).
type Firmware struct {
	Version   uint32
	ImageHash Hash
	Size      uint32
	Time      uint64 // the time at which the ledger recorded the event
}

func (v *Firmware) encodeOrDecode(c *codec) {
	c.u32(&v.Version)
	c.hash(&v.ImageHash)
	c.u32(&v.Size)
	c.u64(&v.Time)
}

// Feature holds the expiry times of a device's feature. It is a row of table 1D, keyed by device and feature number.
// The feature is enabled up to the time in the field Until, which the owner may set without the maker. A feature that
// is sold by the maker also stops at the time in the field Granted.
type Feature struct {
	Until   uint64
	Granted uint64
}

func (v *Feature) encodeOrDecode(c *codec) {
	c.u64(&v.Until)
	c.u64(&v.Granted)
}
