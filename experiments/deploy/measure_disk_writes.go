// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
)

// written returns how many bytes the process of a replica has had written to disks so far, -1 if it does not run
// here or the system does not tell. Linux counts whole pages when they are changed, and leaves out the journal of
// the file system and what lies in memory.
func (c *testbed) written(i int) int64 {
	p, err := c.process(i)
	if err != nil || p.pid == 0 {
		return -1
	}
	if kind := fileSystem(c.Path(ReplicaName(i))); kind == "tmpfs" || kind == "ramfs" {
		return -1
	}
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.pid))
	if err != nil {
		return -1
	}
	for line := range strings.Lines(string(data)) {
		if text, ok := strings.CutPrefix(line, "write_bytes: "); ok {
			if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil {
				return n
			}
		}
	}
	return -1
}

// written returns the bytes that a replica wrote in the measured window for each of so many requests, on average
// of the replicas. It is nil if one of them is unknown, or began a new life meanwhile.
func (d *drive) written(p *played, requests int64) *result.Fixed {
	sum := int64(0)
	for i, f := range d.watch.replicas {
		from, to := p.from.written[i], p.to.written[i]
		if from < 0 || to < 0 || f.lives > 0 {
			return nil
		}
		sum += to - from
	}
	per := result.FixedRatio(sum, requests*int64(len(d.watch.replicas)))
	return &per
}
