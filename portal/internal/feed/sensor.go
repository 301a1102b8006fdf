// SPDX-License-Identifier: Apache-2.0

package feed

import "github.com/edgebft/edgebft/workloads/market"

// HiresSensor reports whether a service demands the live readings of Service.Device from that device's owner.
func HiresSensor(s *market.Service) bool {
	return s.Device != market.ID{} && s.Resolution == 0 && s.SpecHash == Want(s.Device)
}
