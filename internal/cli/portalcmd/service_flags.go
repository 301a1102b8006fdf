// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/workloads/market"
)

// smartPlugInterval is the reporting period of common smart plugs.
const smartPlugInterval = 5 * time.Minute

// defaultReadingInterval returns the time between readings if --interval is omitted. An outage must be detectable
// within one epoch, so short epochs need a shorter interval than smartPlugInterval.
func defaultReadingInterval(epoch time.Duration) time.Duration {
	if epoch >= 2*smartPlugInterval {
		return smartPlugInterval
	}
	return max(epoch/12, 500*time.Millisecond)
}

// districtFlag is a bounding box as a flag's value.
type districtFlag market.BBox

func (*districtFlag) Type() string { return "box" }

func (d *districtFlag) String() string {
	if *d == (districtFlag{}) {
		return ""
	}
	degrees := func(v int32) float64 { return float64(v) / 1000 }
	return fmt.Sprintf("%g,%g,%g,%g", degrees(d.MinLat), degrees(d.MinLon), degrees(d.MaxLat), degrees(d.MaxLon))
}

func (d *districtFlag) Set(text string) error {
	parts := strings.Split(text, ",")
	if len(parts) != 4 {
		return errors.New("write south,west,north,east in degrees, such as 52.51,13.39,52.53,13.42")
	}
	for i, edge := range []*int32{&d.MinLat, &d.MinLon, &d.MaxLat, &d.MaxLon} {
		v, err := strconv.ParseFloat(strings.TrimSpace(parts[i]), 64)
		if limit := float64(90 + i%2*90); err != nil || !(math.Abs(v) <= limit) {
			return fmt.Errorf("%q is not a valid number of degrees from -%g to %g", parts[i], limit, limit)
		}
		*edge = int32(math.Round(1000 * v))
	}
	if d.MinLat > d.MaxLat || d.MinLon > d.MaxLon || *d == (districtFlag{}) {
		return errors.New("the district is empty; the order is south,west,north,east")
	}
	return nil
}

// checkPositiveFlags rejects a limit that was set to zero or less, because the agents would silently replace such a
// value with their default.
func checkPositiveFlags(f *pflag.FlagSet, names ...string) error {
	for _, name := range names {
		if v := f.Lookup(name).Value.String(); f.Changed(name) && (v == "0" || v == "0s" || v[0] == '-') {
			return command.UsageError{Err: fmt.Errorf("--%s: %s is not a valid limit; it must be positive", name, v)}
		}
	}
	return nil
}
