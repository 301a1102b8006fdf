// SPDX-License-Identifier: Apache-2.0

package nettcp

import "sync/atomic"

// Probe checks that a started host is responsive. The first callback is called after every lane has processed the
// probe. The second callback, which may be nil, is called after all records logged by then are also durable. Both run
// on a lane and must be fast. Neither is called if a lane hangs, and the second is not called if the disk hangs.
func (h *Host) Probe(answered, written func()) {
	var lanes, logs atomic.Int32
	lanes.Store(int32(len(h.lanes)))
	logs.Store(int32(len(h.lanes)))
	for _, l := range h.lanes {
		l.push(queueLocal, item{kind: itemCall, call: func() {
			l.sampleBacklog()
			if lanes.Add(-1) == 0 {
				answered()
			}
			if written == nil {
				return
			}
			// An item that a lane sends to itself is delivered only after the lane's earlier log records are durable.
			l.dispatchOrHold(output{lane: l, localItem: item{kind: itemCall, call: func() {
				if logs.Add(-1) == 0 {
					written()
				}
			}}})
		}})
	}
}
