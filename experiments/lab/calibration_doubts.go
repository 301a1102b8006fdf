// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/edgebft/edgebft/experiments/internal/doubt"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/disk"
)

const ramDiskCaveat = "syncs were measured on a RAM disk"

// observeCalibration calls measure, which writes a calibration into dir. It marks the calibration as doubtful if a
// machine was throttled during the measurement.
func observeCalibration(
	ctx context.Context, w IO, b *remote.Bench, dir string, measure func() error,
) ([]result.Machine, error) {
	out, err := b.Observe(ctx, math.MaxInt, func() (*result.Outcome, error) { return nil, measure() })
	if err != nil {
		return nil, err
	}
	return out.Machines, markThrottled(w, dir, out.Machines)
}

func markThrottled(w IO, dir string, machines []result.Machine) error {
	i := slices.IndexFunc(machines, func(m result.Machine) bool { return m.Throttled != nil && *m.Throttled })
	if i < 0 {
		return nil
	}
	fmt.Fprintf(w.Err, "warning: machine %s was throttled; check its cooling and power supply\n", machines[i].Host)
	for _, path := range []string{filepath.Join(dir, profileFile), filepath.Join(dir, topologyFile)} {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := disk.ReplacePublic(path, doubt.Mark(data, "a machine was throttled")); err != nil {
			return err
		}
	}
	return nil
}

// warnOfDoubtfulCalibrations prints one warning for each doubtful calibration that the cells use.
func (w IO) warnOfDoubtfulCalibrations(cells []*suite.Cell) {
	var list []string
	for _, c := range cells {
		list = append(list, doubt.Warnings(c.Scenario)...)
	}
	slices.Sort(list)
	for _, warning := range slices.Compact(list) {
		fmt.Fprintln(w.Err, "warning:", warning)
	}
}
