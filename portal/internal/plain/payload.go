// SPDX-License-Identifier: Apache-2.0

package plain

import (
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// Payload decodes the JSON payload of a transaction type. Missing fields are zero.
func Payload(t market.Type, data []byte) (market.Payload, error) {
	p := market.NewPayload(t)
	if p == nil {
		return nil, fmt.Errorf("%s is not a valid transaction type", Name(t))
	}
	if err := Unmarshal(data, p); err != nil {
		return nil, fmt.Errorf("payload of %s: %w", Name(t), err)
	}
	return p, nil
}
