// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package floor

import (
	"os/exec"
	"time"
)

func preciseSleep(d time.Duration) { time.Sleep(d) }

// startOnCore starts a process. Pinning to a core is implemented only on Linux.
func startOnCore(cmd *exec.Cmd, _ int) error { return cmd.Start() }
