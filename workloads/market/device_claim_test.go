// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func (k *kit) certifiedClaim(maker, device string, model ID) *DeviceClaim {
	p := &DeviceClaim{DeviceKey: k.scheme.Public(seedOf(device)), Model: model, Lat: 1, Lon: 2, Attrs: []Attr{{1, 2}}}
	p.Certificate = Sig(k.scheme.Sign(seedOf(maker), DeviceCertificateMessage(kitChain, model, p.DeviceKey)))
	return p
}

func attemptDeviceClaim(maker, device string, model byte) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		return k.prepare("bob", k.certifiedClaim(maker, device, fill16(model)), Signer{RoleDevice, 0, seedOf(device)})
	}
}

func TestDeviceClaimCannotBeTakenOver(t *testing.T) {
	a := attemptDeviceClaim("oem", "fresh", 0x4D)(testWithRules{t, 5})
	pending, other := a.op(), Signer{RoleDevice, 0, seedOf("other")}
	require.Equal(t, ErrCoSignature, a.do("carol", a.p))
	require.Equal(t, ErrSignature, a.do("carol", a.p, other))
	copied := a.prepare("carol", a.p, other).op()
	copy(copied[len(copied)-SignatureSize:], pending[len(pending)-SignatureSize:])
	require.Equal(t, ErrSignature, a.apply(copied), "the device's signature covers the owner")

	require.Equal(t, OK, a.apply(pending))
	d, _ := a.s.Device(a.deviceID("fresh"))
	require.Equal(t, []uint64{accountNamed("oem"), accountNamed("bob")}, []uint64{d.OEM, d.Owner})
	require.EqualValues(t, 1, d.Hops)
}

func TestDeviceCertificateBindsItsFields(t *testing.T) {
	for name, change := range map[string]func(*kit, *DeviceClaim){
		"device": func(k *kit, p *DeviceClaim) { p.Certificate = k.certifiedClaim("oem", "other", p.Model).Certificate },
		"model":  func(k *kit, p *DeviceClaim) { p.Certificate = k.certifiedClaim("oem", "fresh", ID{1}).Certificate },
		"chain": func(k *kit, p *DeviceClaim) {
			p.Certificate = Sig(k.scheme.Sign(seedOf("oem"), DeviceCertificateMessage(kitChain+1, p.Model, p.DeviceKey)))
		},
		"maker's key": func(k *kit, _ *DeviceClaim) {
			next := seedOf("next")
			k.mustSend("oem", &AccountRekey{accountNamed("oem"), k.scheme.Public(next), SchemeEd25519}, Signer{RoleNewKey, 0, next})
		},
	} {
		a := attemptDeviceClaim("oem", "fresh", 0x4D)(testWithRules{t, 5})
		change(a.kit, a.p.(*DeviceClaim))
		require.Equal(t, ErrOEMMismatch, a.apply(a.op()), name)
	}
}
