// SPDX-License-Identifier: Apache-2.0

// Package memory reports how much memory this process needs and may use. Sizes are in bytes, and 0 if unknown.
package memory

import (
	"math/bits"
	"os"
	"runtime/metrics"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/cgroup"
)

// addressSpaceBytes32Bit is the address space of a process under a 32-bit Linux kernel.
const addressSpaceBytes32Bit = 3 << 30

// Live returns the size of the heap objects that survived the last garbage collection.
func Live() int64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

// Limits returns two limits of this process. total is the lowest of the cgroup's limit, the machine's memory and the
// address space. usable also excludes the memory that other processes currently hold.
func Limits() (total, usable int64) {
	return limits(os.ReadFile, cgroup.Own().Memory(), bits.UintSize)
}

func limits(readFile func(string) ([]byte, error), cgroupLimit int64, wordBits int) (total, usable int64) {
	machine, _ := readFile("/proc/meminfo") // only Linux has these files
	process, _ := readFile("/proc/self/status")
	if total = minNonZero(cgroupLimit, parseSizeField(machine, "MemTotal:")); wordBits == 32 {
		total = minNonZero(total, addressSpaceBytes32Bit)
	}
	return total, minNonZero(total, parseSizeField(machine, "MemAvailable:")+parseSizeField(process, "RssAnon:"))
}

func minNonZero(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// parseSizeField returns the value of a line "key 123 kB".
func parseSizeField(file []byte, key string) int64 {
	_, rest, _ := strings.Cut(string(file), key)
	number, _, _ := strings.Cut(rest, "kB")
	kb, _ := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
	return kb << 10
}
