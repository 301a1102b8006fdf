// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"crypto/ed25519"
	"fmt"

	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/contract/keyproof"
)

// VerifyResult returns nil if the replicas have certified that a device's signed request had this result, so that the
// device need not trust its gateway. The replicas keep only the last request of each key, so call VerifyResult before
// the device sends its next request. See docs/operations/devices.md.
func (r *Reader) VerifyResult(ctx context.Context, key ed25519.PublicKey, sequence uint64, op, result []byte) error {
	// max_age=0 makes the follower wait until it has applied the device's request. The reader need not verify that the
	// state is fresh: a stale state can make this check fail, but cannot confirm a wrong result.
	value, applied, err := r.get(ctx, "/v1/session?max_age=0", keyproof.DeviceTable, string(key))
	switch s, enrolled := device.DecodeSession(value); {
	case err != nil:
		return fmt.Errorf("reading the session of %x from %s: %w", key, r.followerURL, err)
	case !enrolled:
		return fmt.Errorf("the key %x is not enrolled in the certified state %d", key, applied)
	case s.Sequence != sequence:
		return fmt.Errorf("the last request of %s in the certified state %d is %d, not %d",
			s.Name, applied, s.Sequence, sequence)
	case !s.Confirms(sequence, op, result):
		return fmt.Errorf("the replicas certified another operation or result for request %d of %s", sequence, s.Name)
	}
	return nil
}
