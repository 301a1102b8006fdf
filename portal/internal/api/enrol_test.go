// SPDX-License-Identifier: Apache-2.0

package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

// An attacker who sees a pending key cannot get it rejected by submitting it with another invitation.
func TestPendingEnrolmentCannotBeHijacked(t *testing.T) {
	e := enrolments{byKey: make(map[market.Key]*enrolment), changed: make(chan struct{})}
	key, now := market.Key{1}, time.Unix(1_800_000_000, 0)
	request := func(invitation, from string) error {
		return e.put(key, invitation, from, now, func(x *enrolment) bool { return x.refusal != "" }, func(market.Key) bool { return false })
	}
	require.NoError(t, request("good", "here"))
	require.ErrorContains(t, request("bad", "elsewhere"), "another invitation")
	require.Equal(t, "good", e.byKey[key].invitation)
	require.NoError(t, request("good", "elsewhere"), "an applicant's address may change")
	require.NoError(t, request("better", "here"))
	e.byKey[key].answered, e.byKey[key].refusal = true, "over"
	require.NoError(t, request("good", "elsewhere"), "a rejected request can be replaced")
}
