// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

// DeviceCertificate is a maker's signed statement that a key belongs to a device of its model. It holds no secret.
type DeviceCertificate struct {
	chainID   uint32
	model     market.ID
	key       market.Key
	signature market.Sig
}

// MarshalJSON implements json.Marshaler.
func (d *DeviceCertificate) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `{"chain":%d,"model":"%x","deviceKey":"%x","signature":"%x"}`,
		d.chainID, d.model, d.key, d.signature), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (d *DeviceCertificate) UnmarshalJSON(b []byte) error {
	var x struct {
		Chain                       uint32
		Model, DeviceKey, Signature string
	}
	err := json.Unmarshal(b, &x)
	d.chainID = x.Chain
	return cmp.Or(err, direct.FromHex(d.model[:], []byte(x.Model)),
		direct.FromHex(d.key[:], []byte(x.DeviceKey)),
		direct.FromHex(d.signature[:], []byte(x.Signature)))
}

func (d *DeviceCertificate) signedMessage() []byte {
	return market.DeviceCertificateMessage(d.chainID, d.model, d.key)
}

// check rejects an unusable certificate before a fee is paid. It leaves the check of the chain ID to the ledger,
// because the certificate may name one of the ledger's former chain IDs.
func (d *DeviceCertificate) check(ctx context.Context, c *client.Client, device market.Key) error {
	if d.key != device {
		return fmt.Errorf("the certificate is for device %x, not %x: use the key that came with it",
			market.DeviceID(d.key), market.DeviceID(device))
	}
	if rules, err := fetchParam(ctx, c, market.RulesVersion); err != nil || rules < ownerTermsRulesVersion {
		return cmp.Or(err, ownerTermsVersionError("device certificates", rules))
	}
	var model struct {
		OEM uint64 `json:",string"`
	}
	if err := getWithRetry(ctx, c, fmt.Sprintf("/v1/models/%x", d.model), &model); isNotFound(err) {
		return fmt.Errorf("this marketplace has no model %x: its maker adds it with portal maker model", d.model)
	} else if err != nil {
		return err
	}
	maker, err := (&portalSession{client: c}).fetchAccount(ctx, model.OEM)
	if err == nil && !ed25519.Verify(maker.Key[:], d.signedMessage(), d.signature[:]) {
		return errors.New("the certificate is not signed by the current key of the model's maker, who must issue it")
	}
	return err
}
