// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTimeoutsDoubleWithEachCycleOfGroupsUpToTheMaximum(t *testing.T) {
	for failedViews, seconds := range map[uint64]time.Duration{0: 1, 2: 1, 3: 2, 6: 4, 18: 64, 300: 64} {
		x := newFixture(t, 1, 3).replica
		x.views.changesSinceCommit = failedViews
		require.Equal(t, seconds*time.Second, x.requestTimeout(), "%d failed views", failedViews)
	}
}

func TestOnlyACommitAfterTheInitialLogResetsTheBackoff(t *testing.T) {
	f := awaitingNewView(t)
	f.replica.views.changesSinceCommit = 3
	require.Equal(t, 2*time.Second, f.receive(0, newViewOf(0, 1, 1, 2)).replica.requestTimeout())
	f.receive(0, signAs(0, &Prepare{View: 1, Seq: 3, Requests: batchOf(3)}))
	require.Equal(t, time.Second, f.replica.requestTimeout())
}

func TestViewChangeTimeoutsCoverDelta(t *testing.T) {
	for _, c := range []struct {
		delta, want time.Duration
		detect      bool
	}{
		{time.Millisecond, 2 * time.Second, false},
		{time.Second, 7 * time.Second, false},
		{time.Second, 10 * time.Second, true},
	} {
		x := newFixture(t, 1, 3).replica
		x.opt.delta, x.opt.detectFaults = c.delta, c.detect
		require.Equal(t, c.want, x.viewChangeTimeout(), "%+v", c)
		require.Equal(t, 2*c.delta, x.silenceTimeout(), "%+v", c)
	}
}

func TestRequestTimeoutAdaptsToSlowProgressExceptForStarvedRequests(t *testing.T) {
	f := newFixture(t, 1, 3)
	x := f.replica
	x.timing.adaptiveTimeout.Raise(f.Now, time.Minute)
	f.Advance(x, 10*time.Second)
	f.commit(1)
	require.Equal(t, 40*time.Second, x.timeoutFor(&resentRequest{receivedAt: f.Now}))
	require.Equal(t, time.Second, x.timeoutFor(&resentRequest{}))
}

func TestOnlyNewRequestsPostponeTheRequestTimeout(t *testing.T) {
	for batch, view := range map[uint64]uint64{1: 1, 2: 0} {
		f := newFixture(t, 1, 3).commit(1).receive(c0, resendOf(requestOf(c0, 1)))
		f.Advance(f.replica, time.Second/2)
		f.receive(0, prepareOf(2, batch)).Advance(f.replica, time.Second/2)
		require.Equal(t, view, f.replica.view, "batch %d", batch)
	}
}
