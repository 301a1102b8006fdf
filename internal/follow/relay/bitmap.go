// SPDX-License-Identifier: Apache-2.0

package relay

import "github.com/edgebft/edgebft/protocols"

// bitmap returns the bitmap of the indexes below n for which set is true.
func bitmap(n int, set func(i int) bool) []byte {
	b := make([]byte, (n+7)/8)
	for i := range n {
		if set(i) {
			b[i/8] |= 1 << (i % 8)
		}
	}
	return b
}

// bit reports whether a bitmap contains an index, which may be out of range.
func bit(b []byte, i int) bool { return i >= 0 && i/8 < len(b) && b[i/8]&(1<<(i%8)) != 0 }

// selected returns the nodes whose indexes are in a bitmap.
func selected(all protocols.Group, b []byte) protocols.Group {
	ids := protocols.Group{}
	for i, id := range all {
		if bit(b, i) {
			ids = append(ids, id)
		}
	}
	return ids
}
