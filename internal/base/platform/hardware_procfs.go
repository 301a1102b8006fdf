// SPDX-License-Identifier: Apache-2.0

//go:build !darwin && !windows

package platform

import (
	"cmp"
	"os"
	"strconv"
	"strings"
)

// ReadHardware describes this machine.
func ReadHardware() Hardware {
	kb, _ := strconv.ParseInt(strings.TrimSuffix(readField("/proc/meminfo", "MemTotal"), " kB"), 10, 64)
	return Hardware{
		CPU:         cmp.Or(readField("/proc/cpuinfo", "model name"), read("/proc/device-tree/model")),
		Kernel:      read("/proc/sys/kernel/osrelease"),
		MemoryBytes: kb << 10,
	}
}

func read(path string) string {
	data, _ := os.ReadFile(path)
	return strings.Trim(string(data), " \n\x00")
}

// readField returns the first value of a key in a file of "key: value" lines.
func readField(path, key string) string {
	for line := range strings.Lines(read(path)) {
		if k, v, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(k) == key {
			return strings.TrimSpace(v)
		}
	}
	return ""
}
