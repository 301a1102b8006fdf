// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMeterWarnsHourlyAboveATenthOfTheTime(t *testing.T) {
	for _, c := range []struct {
		takes, every time.Duration
		warnings     int
	}{
		{90 * time.Millisecond, time.Second, 0},
		{110 * time.Millisecond, time.Second, 2},
		{20 * time.Second, 10 * time.Minute, 0},
		{20 * time.Second, time.Minute, 2},
	} {
		var log strings.Builder
		m, logger := new(snapshotMeter), slog.New(slog.NewTextHandler(&log, nil))
		for at := time.Unix(0, 0); at.Unix() < 90*60; at = at.Add(c.every) {
			m.record(logger, at, at.Add(c.takes))
		}
		require.Equal(t, c.warnings, strings.Count(log.String(), "key-value store"), "%+v", c)
	}
}
