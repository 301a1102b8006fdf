// SPDX-License-Identifier: Apache-2.0

package hostprobe

import (
	"errors"

	"github.com/edgebft/edgebft/experiments/floor"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/netsim/profile"
)

// Costs is the request to measure the CPU, and the disk that holds Dir. It sets Reply.RAMDisk and, unless CheckOnly is
// set, Reply.Profile and Reply.Noisy.
type Costs struct {
	Dir       string
	Rounds    int
	CheckOnly bool
}

func (c *Costs) measure() (Reply, error) {
	r := Reply{RAMDisk: disk.InMemory(c.Dir)}
	if c.CheckOnly {
		return r, nil
	}
	p, err := floor.Calibrate(profile.Options{Dir: c.Dir, Rounds: c.Rounds})
	if _, r.Noisy = errors.AsType[*profile.SpreadError](err); err != nil && !r.Noisy {
		return r, err
	}
	r.Profile = p.Encode()
	return r, nil
}
