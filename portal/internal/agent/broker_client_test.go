// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSlowResponsesDoNotShiftTheClock(t *testing.T) {
	var s brokerClient
	for _, step := range []struct {
		name                             string
		sent, reported, received, offset int64
	}{
		{"slow first request", 1000, 1900, 2000, 900},
		{"fast request", 3000, 3005, 3010, 5},
		{"request delayed", 4000, 6995, 7000, 5},
		{"response delayed", 8000, 8005, 11000, 5},
		{"portal's clock set forward", 12000, 72005, 12010, 59995},
		{"portal's clock set back", 13000, 13005, 13010, 5},
	} {
		s.adjustClock(uint64(step.reported), time.UnixMilli(step.sent), time.UnixMilli(step.received))
		require.Equal(t, step.offset, int64(s.ledgerTime)-s.ledgerTimeAt.UnixMilli(), step.name)
	}
}
