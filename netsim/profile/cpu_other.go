// SPDX-License-Identifier: Apache-2.0

//go:build !linux

//lint:allow determinism calibration measures the host it runs on

package profile

import "time"

var started = time.Now()

// threadCPU and processCPU fall back to wall time on systems without per-thread CPU time. On an idle host, that is an
// upper bound.
func threadCPU() time.Duration { return time.Since(started) }

func processCPU() time.Duration { return time.Since(started) }
