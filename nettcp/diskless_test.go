// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"io"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/micro"
)

// stalledApp is an application whose snapshot encoding blocks until the channel resume is closed.
type stalledApp struct {
	protocols.Application
	viewCount *atomic.Int64
	resume    chan struct{}
}

func (a stalledApp) Snapshot(w io.Writer) error {
	a.viewCount.Add(1)
	return view.Write(w, 8<<20, func(io.Writer) error {
		<-a.resume
		return nil
	})
}

func TestReplicasWithoutADiskExecuteDuringASnapshot(t *testing.T) {
	views, resume := new(atomic.Int64), make(chan struct{})
	defer close(resume)
	c := newCluster(t, 4, map[string]int64{"checkpoint": 8, "snapshot_every": 64, "batch_max": 1}, 1, 1)
	c.newApp = func() protocols.Application { return stalledApp{micro.New(micro.Config{ReplyBytes: 8}), views, resume} }
	c.startAll()
	c.startClients(0, 200, 16).wait(t)
	require.GreaterOrEqual(t, views.Load(), int64(3))
}
