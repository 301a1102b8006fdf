// SPDX-License-Identifier: Apache-2.0

package market

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// DeviceClaim (since version 5) registers a device with the sender as its owner, using a certificate from the device's
// maker. The device's key must also sign the transaction. Another account therefore cannot take the device by copying
// the certificate or a pending DeviceClaim.
type DeviceClaim struct {
	DeviceKey Key
	Model     ID
	// Certificate is the signature of DeviceCertificateMessage by the current key of the model's maker.
	Certificate Sig
	TDHash      Hash
	Lat, Lon    int32 // 1/1000 degree
	Caps        uint32
	Attrs       []Attr // ascending key
}

// Type implements Payload.
func (*DeviceClaim) Type() Type { return TypeDeviceClaim }

func (p *DeviceClaim) encodeOrDecode(c *codec) {
	c.key(&p.DeviceKey)
	c.id(&p.Model)
	c.sig(&p.Certificate)
	c.hash(&p.TDHash)
	c.i32(&p.Lat)
	c.i32(&p.Lon)
	c.u32(&p.Caps)
	encodeOrDecodeAttrs(c, &p.Attrs)
}

func (p *DeviceClaim) newKey() Key { return p.DeviceKey }

// DeviceCertificateMessage returns the message that a maker signs to certify that a key belongs to a device of its
// model.
func DeviceCertificateMessage(chain uint32, model ID, device Key) []byte {
	return newPreimage(domainDevice).u32(chain).bytes(model[:]).bytes(device[:])
}

func (p *DeviceClaim) appendInnerChecks(s *State, dst []protocols.SigCheck) []protocols.SigCheck {
	m := s.models.get(p.Model)
	if m == nil {
		return dst
	}
	maker, _ := read(s.accounts, m.OEM)
	return append(dst, protocols.SigCheck{
		Key: maker.Key, Message: DeviceCertificateMessage(s.config.currentChainID, p.Model, p.DeviceKey),
		Signature: slices.Clone(p.Certificate[:]),
	})
}

func (s *State) deviceClaim(p *DeviceClaim) Code {
	m := s.models.get(p.Model)
	if m == nil {
		return ErrModel
	}
	maker, _ := read(s.accounts, m.OEM)
	if _, ok := s.findChainID(func(chain uint32) bool {
		return s.verifyInnerSignature(maker.Key, DeviceCertificateMessage(chain, p.Model, p.DeviceKey), p.Certificate)
	}); !ok || !maker.Has(OEM) {
		return ErrOEMMismatch
	}
	return s.storeDevice(&DeviceRegister{p.DeviceKey, p.Model, p.TDHash, p.Lat, p.Lon, p.Caps, p.Attrs}, m, s.tx.Sender)
}
