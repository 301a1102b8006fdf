// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestExecutorReportsOnlyStatesThatItAdopts(t *testing.T) {
	x, _ := newVerifyingExecutor(&verifyingApp{}, true)
	var versions []uint64
	x.ReportState(func(app protocols.Application) { versions = append(versions, app.Version()) })
	x.Apply(request(0, 1), nil)
	digest, _ := x.Digest()
	x.Apply(request(1, 1), nil)
	snapshot, err := x.SnapshotAt(1)
	require.NoError(t, err)
	require.NoError(t, x.Rollback(0))
	require.Error(t, x.Restore(snapshot, protocols.Digest{}))
	require.NoError(t, x.Restore(snapshot, digest))
	x.Apply(request(1, 1), nil)
	require.Equal(t, []uint64{0, 1, 2, 0, 1, 2}, versions)
}
