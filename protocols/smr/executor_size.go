// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"time"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
)

// sizeInterval is the minimum time between two measurements, because a view makes later writes copy parts of the state.
const sizeInterval = 10 * time.Second

// sizeReport paces the calls of protocols.Config.OnStateSize.
type sizeReport struct {
	onSize func(bytes int64) // may be nil
	meter  view.Meter
	next   protocols.Time
}

// reportSize measures the state if that is due. The size of the last snapshot is only a fallback, because a state can
// double between two snapshots.
func (x *Executor) reportSize() {
	if s := &x.size; s.onSize != nil && x.env.Now() >= s.next {
		s.next = x.env.Now().Add(sizeInterval)
		s.onSize(s.meter.Size(x.app.Snapshot, int64(x.snapshotSize)))
	}
}
