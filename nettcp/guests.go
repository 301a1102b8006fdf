// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"cmp"
	"crypto/ed25519"
	"crypto/x509"
	"fmt"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

const defaultMaxGuests = 512

// peerLimits bounds the memory of one link and its connection. Sizes are in bytes.
type peerLimits struct {
	queueBytes, maxFrameBytes int
	creditFrames, creditBytes int
	readBufferBytes           int // initial read buffer size; idle buffers over 16 times this size are freed
}

// limitsOf returns the memory limits for a peer. Both ends of a connection between a leaf and a relay use lower limits.
// A relay serves hundreds of leaves, and a leaf has little memory. The lower limits suffice, because a leaf sends at
// most one operation per frame.
func (h *Host) limitsOf(m *Member) peerLimits {
	l := peerLimits{h.limits.Queue, protocols.MaxFrame, h.limits.CreditFrames, h.limits.CreditBytes, readBufferSize}
	switch {
	case h.isGuest(m):
		l.queueBytes, l.maxFrameBytes, l.readBufferBytes = min(l.queueBytes, 2<<20), protocols.MaxOperation+4<<10, 2<<10
		l.creditFrames, l.creditBytes = min(l.creditFrames, 64), min(l.creditBytes, 256<<10)
	case h.isLeaf():
		l.queueBytes, l.maxFrameBytes, l.readBufferBytes = min(l.queueBytes, 8<<20), 8<<20, 8<<10
		l.creditBytes = min(l.creditBytes, 2<<20)
	}
	return l
}

func (h *Host) admitsGuests() bool { return h.cfg.Follower != nil && h.cfg.Follower.Guest != nil }

// isGuest reports whether m is a guest: a client that is admitted by its certificate alone (see guestOf). Unlike
// members of the directory, guests have no keys for authenticating messages.
func (h *Host) isGuest(m *Member) bool { return h.admitsGuests() && m.Public == (auth.Public{}) }

// guestOf returns a Member for a guest: a client that has a verified certificate but is not in the directory. It
// returns nil if the certificate names no such client, or if the host admits no guests.
func (h *Host) guestOf(c *x509.Certificate) *Member {
	key, _ := c.PublicKey.(ed25519.PublicKey)
	number, named := strings.CutPrefix(c.Subject.CommonName, "node ")
	n, err := strconv.ParseInt(number, 10, 32)
	id := protocols.NodeID(n)
	if !h.admitsGuests() || key == nil || !named || err != nil || !id.IsClient() || h.member(id) != nil {
		return nil
	}
	return &Member{First: id, Count: 1, TLS: [32]byte(key)}
}

// checkGuestLimit returns an error if the maximum number of guests is connected. The caller holds h.mu.
func (h *Host) checkGuestLimit() error {
	guests := 0
	for _, p := range h.clientList {
		if h.isGuest(p.member) {
			guests++
		}
	}
	if limit := cmp.Or(h.cfg.Follower.MaxGuests, defaultMaxGuests); guests >= limit {
		return fmt.Errorf("the relay has reached its limit of %d connected leaves; use another relay, or add one", limit)
	}
	return nil
}

// pathTo returns the emulated path to a process. All guests share one path, so that no state remains after a guest
// disconnects.
func (h *Host) pathTo(m *Member) *shapedPath {
	if h.isGuest(m) {
		return h.shaper.pathTo(protocols.Nobody)
	}
	return h.shaper.pathTo(m.First)
}
