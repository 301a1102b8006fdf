// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
)

// sizedApp passes a view of the given size, or no view if that is 0.
type sizedApp struct {
	protocols.Application
	size      int64
	snapshots int
}

func (a *sizedApp) Snapshot(w io.Writer) error {
	if a.snapshots++; a.size == 0 {
		return a.Application.Snapshot(w)
	}
	return view.Write(w, a.size, a.Application.Snapshot)
}

func TestExecutorReportsStateSize(t *testing.T) {
	h, cfg := newHost(0)
	app := &sizedApp{Application: cfg.NewApplication(), size: 100}
	x := NewExecutor(h.Env(""), func() protocols.Application { return app }, 1, true, 0)
	var reported int64
	x.size.onSize = func(bytes int64) { reported = bytes }
	measureLater := func() int64 {
		h.Now = h.Now.Add(sizeInterval)
		x.Digest()
		return reported
	}
	require.EqualValues(t, 100, measureLater())
	app.size = 200
	want, _ := x.Digest()
	require.EqualValues(t, 100, reported, "measurements are paced")
	require.EqualValues(t, 200, measureLater(), "growth shows without a snapshot")

	snapshot, err := x.Snapshot()
	require.NoError(t, err)
	app.size = 300
	require.NoError(t, x.Restore(snapshot, want))
	require.EqualValues(t, 300, reported, "a restored state is measured at once")

	app.size, app.snapshots = 0, 0
	for range 2 {
		require.EqualValues(t, len(snapshot), measureLater())
	}
	require.Equal(t, 1, app.snapshots, "an application without views is probed once")
}
