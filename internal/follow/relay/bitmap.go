// SPDX-License-Identifier: Apache-2.0

package relay

import "github.com/edgebft/edgebft/protocols"

// newBitmap returns a bitmap of n bits in which bit i has the value set(i).
func newBitmap(n int, set func(i int) bool) []byte {
	b := make([]byte, (n+7)/8)
	for i := range n {
		if set(i) {
			b[i/8] |= 1 << (i % 8)
		}
	}
	return b
}

// hasBit reports whether bit i of a bitmap is set. It returns false if i is out of range.
func hasBit(b []byte, i int) bool { return i >= 0 && i/8 < len(b) && b[i/8]&(1<<(i%8)) != 0 }

// selectNodes returns the nodes whose indexes are in a bitmap.
func selectNodes(all protocols.Group, b []byte) protocols.Group {
	ids := protocols.Group{}
	for i, id := range all {
		if hasBit(b, i) {
			ids = append(ids, id)
		}
	}
	return ids
}
