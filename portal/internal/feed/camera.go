// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/workloads/market"
)

// Resolutions are the image heights that a camera service can require. The list is fixed, so that [Resolution] can
// recover the height from a service's SpecHash by trying each entry.
var Resolutions = [...]uint16{240, 360, 480, 720, 1080, 2160}

// WantFrames returns the ServicePost.SpecHash of a camera service that requires 16:9 frames. The argument "lines" is
// their minimum height in pixels. A zero device ID means that the service hires a provider's camera.
func WantFrames(device market.ID, lines uint16) market.Hash {
	name := fmt.Sprintf("camera/%dp", lines)
	if device == (market.ID{}) {
		return Hash(name)
	}
	return Hash(Topic(device, name))
}

// Resolution is the inverse of WantFrames. It returns 0 for any other hash.
func Resolution(device market.ID, spec market.Hash) uint16 {
	for _, lines := range Resolutions {
		if WantFrames(device, lines) == spec {
			return lines
		}
	}
	return 0
}

// Frames returns the name of the topic for a camera service's frames. Each service has its own topic, because two
// services of one camera may have different providers.
func Frames(service market.ID) string { return fmt.Sprintf("camera/%x", service) }

// ParseFrames is the inverse of Frames.
func ParseFrames(name string) (service market.ID, ok bool) {
	id, ok := strings.CutPrefix(name, "camera/")
	if !ok || len(id) != 2*len(service) || strings.ToLower(id) != id {
		return service, false
	}
	_, err := hex.Decode(service[:], []byte(id))
	return service, err == nil
}
