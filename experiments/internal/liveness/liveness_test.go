// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestWaitCountsFromTheLastPostponement(t *testing.T) {
	const gst, bound, client = 10, 30, protocols.FirstClient
	for _, tt := range []struct {
		name                    string
		postponedTo, answeredAt protocols.Time
		late                    bool
	}{
		{"in time after the postponement", 100, 130, false},
		{"late after the postponement", 100, 131, true},
		{"in time after GST", 5, 40, false},
		{"late after GST", 5, 41, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := New(gst, bound)
			c.onInvoked(0, client, 1, nil)
			c.Postpone(tt.postponedTo, "a backlog")
			require.Equal(t, tt.late, tt.answeredAt > c.Deadline())
			c.onCompleted(tt.answeredAt, client, protocols.Completion{ID: 1})
			c.Postpone(1000, "a later backlog")
			_, late := c.Violation()
			require.Equal(t, tt.late, late)
		})
	}
}
