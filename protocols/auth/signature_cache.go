// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism what is known changes no verdict, and TCP hosts check concurrently

package auth

import (
	"encoding/binary"
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// Known remembers the signatures that were found good last, for all nodes of a process. Many messages bring one that
// is known: the vote for a batch answers each of its clients, and a request comes from its client and from other
// replicas. A check costs a hundred times as much as looking it up. Nothing but a good signature of this very digest gets
// in. A replica gets another key with an epoch, and what it signs is bound to that.
type Known struct {
	mu    sync.Mutex
	slots []signed // each signature has one place, which the last one takes
}

type signed struct {
	signer protocols.NodeID
	tag    protocols.Tag
	path   string
	digest protocols.Digest
	proof  [protocols.SignatureSize]byte
}

// knownSlots is more than are on their way through a process, in 120 bytes each.
const knownSlots = 1 << 13

// at returns what a part says, and its place.
func (k *Known) at(p *protocols.Part) (signed, int) {
	s := signed{p.Signer, p.Type, p.Path, p.Digest, [protocols.SignatureSize]byte(p.Proof)}
	return s, int(binary.LittleEndian.Uint64(s.proof[:]) % knownSlots)
}

// has reports whether a signature is known; nil knows none.
func (k *Known) has(p *protocols.Part) bool {
	if k == nil {
		return false
	}
	s, i := k.at(p)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.slots != nil && s.tag != 0 && k.slots[i] == s // no type has tag 0, but an empty place does
}

func (k *Known) add(p *protocols.Part) {
	if k == nil {
		return
	}
	s, i := k.at(p)
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.slots == nil {
		k.slots = make([]signed, knownSlots)
	}
	k.slots[i] = s
}

// Remember has the Auth look signatures up, and returns it.
func (a *Auth) Remember(k *Known) *Auth {
	a.known = k
	return a
}
