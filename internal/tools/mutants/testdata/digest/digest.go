// SPDX-License-Identifier: Apache-2.0

package digest

import "crypto/sha256"

type vote struct {
	View, Slot byte
	Signature  []byte
}

func (v *vote) MarshalMsg(b []byte) []byte { return append(append(b, v.View, v.Slot), v.Signature...) }
func (v *vote) UnmarshalMsg(b []byte)      { v.View, v.Slot, v.Signature = b[0], b[1], b[2:] }

func (v *vote) digest(epoch byte) [32]byte {
	unsigned := *v
	unsigned.Signature = nil
	return sha256.Sum256(append(unsigned.MarshalMsg(nil), epoch))
}

func inWindow(slot, low, high int) bool { return slot > low && slot <= min(high, 100) }
