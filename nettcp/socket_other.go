// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package nettcp

import (
	"net"
	"syscall"
	"time"
)

// roundTrip is implemented only on Linux.
func roundTrip(net.Conn) (time.Duration, bool) { return 0, false }

// unsentBytes is implemented only on Linux.
func unsentBytes(net.Conn) int { return 0 }

// limitRetransmission does nothing outside Linux, so the system's default retransmission timeout applies.
func limitRetransmission(syscall.RawConn, time.Duration) error { return nil }
