// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package nettcp

import "time"

// preciseTimer is available only on Linux.
type preciseTimer struct{}

func newPreciseTimer() *preciseTimer    { return nil }
func (*preciseTimer) set(time.Duration) {}
func (*preciseTimer) wait() bool        { return false }
func (*preciseTimer) close()            {}
