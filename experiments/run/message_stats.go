// SPDX-License-Identifier: Apache-2.0

package run

import (
	"bytes"
	"fmt"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/base/safecsv"
	"github.com/edgebft/edgebft/netsim"
)

// messageStatsFile holds the total traffic per second and message type: the copies sent, their framed size in bytes, and the
// number delivered to a handler. Rows without messages are omitted.
const messageStatsFile = "messages.csv.zst"

// messageStatsWriter builds messageStatsFile during the run.
type messageStatsWriter struct {
	buf           bytes.Buffer
	previousStats []netsim.TypeStats
}

func (f *messageStatsWriter) appendSecond(second int, now []netsim.TypeStats) {
	if f.buf.Len() == 0 {
		f.buf.WriteString("second,type,sent,bytes,delivered\n")
	}
	for i, t := range now {
		if i < len(f.previousStats) { // the list of types is append-only
			old := &f.previousStats[i]
			t.Sent, t.Bytes, t.Delivered = t.Sent-old.Sent, t.Bytes-old.Bytes, t.Delivered-old.Delivered
		}
		if t.Sent > 0 || t.Delivered > 0 {
			fmt.Fprintf(&f.buf, "%d,%s,%d,%d,%d\n", second, safecsv.Cell(t.Name), t.Sent, t.Bytes, t.Delivered)
		}
	}
	f.previousStats = now
}

func (f *messageStatsWriter) attach(out *result.Outcome) error {
	return attachZstd(out, messageStatsFile, f.buf.Bytes())
}
