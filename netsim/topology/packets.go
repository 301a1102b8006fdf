// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"slices"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// Bounds of the packet-level keys of links and plain channels, in bytes.
const (
	maxFraming = 256
	maxBurst   = 1 << 30
	minBuffer  = 1500
)

// PacketLevel reports whether a place has an uplink, or a link with properties that take effect only in a simulation of
// single TCP packets.
func (t *Topology) PacketLevel() bool {
	return t.HasUplinks() || slices.ContainsFunc(t.Places, func(p Place) bool { return p.Link.packetLevel() })
}

func (l *Link) packetLevel() bool { return l.Framing != 0 || l.Burst != 0 || l.Buffer != 0 }

// optionalInt returns 0 for a key that is left out.
func optionalInt(v strict.Cursor, lo, hi int64) int64 {
	if !v.Present() {
		return 0
	}
	return v.Int(lo, hi)
}
