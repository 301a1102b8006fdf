// SPDX-License-Identifier: Apache-2.0

package hostprobe

import (
	"context"
	"os/exec"
	"regexp"
	"strconv"
	"time"
)

// iwTimeout bounds the wait for a driver that does not respond.
const iwTimeout = 2 * time.Second

// bitRatePattern matches the sending rate. The receiving rate may be that of a beacon, which is far lower.
var bitRatePattern = regexp.MustCompile(`(?m)^\s*tx bitrate:\s*([0-9]{1,5}(?:\.[0-9]+)?) MBit/s`)

// bitRate returns the physical rate of a Wi-Fi interface in bit/s, or 0 if the program iw is missing or reports none.
func bitRate(ctx context.Context, device string) float64 {
	ctx, cancel := context.WithTimeout(ctx, iwTimeout)
	defer cancel()
	for _, program := range []string{"iw", "/usr/sbin/iw", "/sbin/iw"} { // an SSH command's PATH often lacks sbin
		output, err := exec.CommandContext(ctx, program, "dev", device, "link").Output()
		if err != nil {
			continue
		}
		if match := bitRatePattern.FindSubmatch(output); match != nil {
			mbit, _ := strconv.ParseFloat(string(match[1]), 64) // the pattern admits only numbers
			return mbit * 1e6
		}
		break
	}
	return 0
}
