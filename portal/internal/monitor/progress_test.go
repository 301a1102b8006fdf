// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProgressNamesWhatHasStopped(t *testing.T) {
	require.NoError(t, Progress{CommitWait: 9 * time.Second, SinceBlock: time.Hour, TickDelay: 9 * time.Second}.Check())
	require.ErrorContains(t, Progress{CommitWait: 11 * time.Second}.Check(), "the validators commit other requests")
	require.ErrorContains(t, Progress{CommitWait: time.Minute, SinceBlock: time.Minute}.Check(), "1m0s for a commit; read")
	require.ErrorContains(t, Progress{TickDelay: 10 * time.Second}.Check(), "stood still for 10s")
}
