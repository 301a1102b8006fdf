// SPDX-License-Identifier: Apache-2.0

package digest

import "testing"

func TestVote(t *testing.T) {
	a, b := &vote{View: 1}, &vote{View: 2}
	if a.digest(1) == b.digest(1) || a.digest(1) == a.digest(2) || inWindow(3, 3, 9) || !inWindow(4, 3, 9) {
		t.Fail()
	}
}
