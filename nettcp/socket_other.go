// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package nettcp

import (
	"net"
	"syscall"
	"time"
)

// roundTripTime is implemented only on Linux.
func roundTripTime(net.Conn) (time.Duration, bool) { return 0, false }

// unsentBytes is implemented only on Linux.
func unsentBytes(net.Conn) int { return 0 }

// setRetransmissionTimeout does nothing outside Linux, so the system's default retransmission timeout applies.
func setRetransmissionTimeout(syscall.RawConn, time.Duration) error { return nil }
