// SPDX-License-Identifier: Apache-2.0

package counter

import (
	"testing"
)

func TestQuorum(t *testing.T) {
	c := counter{quorum: 2}
	if c.onVote(&Envelope{}, Verdicts{}) || c.onVote(&Envelope{From: -1}, Verdicts{}) || c.onVote(&Envelope{}, Verdicts{bad: true}) {
		t.Fatal("decided without a quorum")
	}
}
