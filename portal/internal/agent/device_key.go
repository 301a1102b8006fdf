// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// deviceKeyRulesVersion is the first rules version in which owners can replace device keys and channels pay the owner.
// Every portal that supports this version also accepts passwords that are bound to the address of the portal's broker.
const deviceKeyRulesVersion = 6

// deviceIDForKey returns the ID of the device that uses the given private key. For an unregistered key, it returns the
// ID that registration would assign.
func deviceIDForKey(ctx context.Context, c *client.Client, seed [32]byte) (market.ID, error) {
	key := auth.RealApp().Public(seed)
	var d device
	if err := getWithRetry(ctx, c, fmt.Sprintf("/v1/device-keys/%x", key), &d); !isNotFound(err) {
		return market.ID(d.Device), err
	}
	first := market.DeviceID(key)
	d, err := fetchDevice(ctx, c, first)
	if isNotFound(err) {
		return first, nil
	}
	if err == nil && d.Key != key {
		err = fmt.Errorf("the owner has replaced the key of device %x: use the new key file", first)
	}
	return first, err
}

// lookUpID looks the device up by its key, so that [Hardware.ID] is correct even after a key replacement.
func (h *Hardware) lookUpID(ctx context.Context, c *client.Client) error {
	id, err := deviceIDForKey(ctx, c, h.Key)
	if err == nil && id != h.ID() {
		h.rekeyedID = id
	}
	return err
}

// RekeyDevice replaces the key of a device that the holder owns. Once it has validated the request, it obtains the new
// private key from the callback next, which must store that key durably before returning. RekeyDevice succeeds if the
// device already has that key.
func (h *AccountHolder) RekeyDevice(ctx context.Context, device market.ID, next func() ([32]byte, error)) error {
	c := client.New(h.Portal)
	owner, err := c.Account(ctx, h.Key)
	if err != nil {
		return err
	}
	rules, err := fetchParam(ctx, c, market.RulesVersion)
	if err != nil {
		return err
	}
	if rules < deviceKeyRulesVersion {
		return fmt.Errorf("replacing a device's key needs rules version %d, but the ledger has version %d: "+
			"ask the administrators to upgrade it", deviceKeyRulesVersion, max(rules, 1))
	}
	d, err := fetchDevice(ctx, c, device)
	switch {
	case isNotFound(err):
		return fmt.Errorf("device %x does not exist: check the ID", device)
	case err != nil:
		return err
	case d.Owner != owner.Number:
		return fmt.Errorf("device %x belongs to account %d, not %d: use the owner's key", device, d.Owner, owner.Number)
	}
	seed, err := next()
	key := auth.RealApp().Public(seed)
	switch {
	case err != nil:
		return err
	case market.DeviceID(key) == device:
		return fmt.Errorf("device %x was registered with this key: name a new file", device)
	case d.Key == key:
		return nil
	}
	_, err = owner.Send(ctx, &market.DeviceRekey{Device: device, Key: key},
		market.Signer{Role: market.RoleDevice, Seed: seed})
	return err
}
