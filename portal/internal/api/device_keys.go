// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// deviceKeyRulesVersion is the first rules version in which an owner can replace a device's key. From the same version,
// a payment channel to a device pays the device's owner.
const deviceKeyRulesVersion = 6

// deviceKeyRemedies holds the advice for rejected transactions under deviceKeyRulesVersion and later versions. It takes
// precedence over the other remedies.
var deviceKeyRemedies = map[remedyKey]string{
	{market.TypeDeviceRekey, market.ErrKeyInUse}: "An account or a device has this key, or a device was registered " +
		"with it: generate a new key.",
	{market.TypeAccountRekey, market.ErrRole}: "Only the account or a registrar can replace its key, and for " +
		"validators and administrators only the account. For a device's account, the device's owner sends deviceRekey.",
	{market.TypeOwnershipTransfer, market.ErrBusy}: deviceInUseRemedy +
		" If the device has the key of the seller's account, " +
		"replace it with deviceRekey first.",
	{market.TypeChannelClaim, market.ErrChannelState}: "The channel is unknown or closed, or the device has already " +
		"claimed this amount: check its record. A claim by the owner closes it at once.",
	{market.TypeCoverPay, market.ErrTermsChanged}: "The device's key was replaced, or the policy's gateway is no " +
		"longer appointed: ask the insurer for a new policy.",
}

func (s *server) addDeviceKeyRoutes() {
	registerGet(s, "deviceOfKey", "/v1/device-keys/{key}", "Find a device by its current public key", func(in *struct {
		Key digest `path:"key" doc:"Ed25519 public key."`
	},
	) (x device, err error) {
		s.ledger.View(func(v *ledger.View) {
			id, ok := v.DeviceOf(market.Key(in.Key))
			x, _ = deviceReader(v)(id)
			if x.Applied = v.Version(); !ok {
				err = notFound("device", x.recordMeta)
			}
		})
		return x, err
	})
}
