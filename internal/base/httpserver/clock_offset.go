// SPDX-License-Identifier: Apache-2.0

package httpserver

import (
	"net/http"
	"time"
)

// ClockOffset returns how far a server's clock is ahead, given the header of a response and the time of its arrival.
// The header Date has whole seconds and the response takes time, so an offset of one second counts as none.
func ClockOffset(h http.Header, arrivedAt time.Time) time.Duration {
	date, err := http.ParseTime(h.Get("Date"))
	offset := date.Sub(arrivedAt.Truncate(time.Second))
	if err != nil || offset.Abs() <= time.Second {
		return 0
	}
	return offset
}
