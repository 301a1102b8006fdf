// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"math/bits"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/format/strict"
)

// A link that fails for good is neither a crash nor a partition: each replica may still hear some others. A
// protocol for crashes has to serve clients as long as a majority hears each other. Schedules of protocols
// that withstand Byzantine replicas have no such faults, because these replicas do worse.

// ExcuseCut: links failed for good, and no quorum is left that hears each other.
const ExcuseCut = "cut"

const whole = strict.PPM(1_000_000)

// cut makes links fail for good, except those within a majority that is drawn.
func (f *faultDraw) cut() {
	who := f.Perm(f.s.Machines())
	core := len(who)/2 + 1
	for i, a := range who {
		for _, b := range who[max(core, i+1):] {
			if f.oneIn(3) {
				continue
			}
			at := f.between(0, int64(f.horizon/2)) / 1000 * 1000
			f.s.Faults = append(f.s.Faults, scenario.Fault{Kind: "corrupt", At: strict.Duration(at), From: nodes([]int{a, b}), To: nodes([]int{a, b}), Corrupt: whole})
		}
	}
}

// cuts returns for each replica the set of those that it never hears again; nil if all links heal.
func cuts(s *scenario.Scenario) []uint64 {
	var out []uint64
	for i := range s.Faults {
		f := &s.Faults[i]
		if f.Kind != "corrupt" || f.For != 0 || f.Corrupt != whole {
			continue
		}
		if out == nil {
			out = make([]uint64, s.N)
		}
		for _, from := range f.From {
			for _, to := range f.To {
				a, ok := from.Replica()
				b, too := to.Replica()
				if ok && too && a != b && a < s.N && b < s.N && a < 64 {
					out[b] |= 1 << a
				}
			}
		}
	}
	return out
}

// quorumLeft reports whether so many of the replicas hear each other for good.
func quorumLeft(cut []uint64, quorum int) bool {
	for set := uint64(1); set < 1<<min(len(cut), 16); set++ { // explored clusters have at most a dozen replicas
		if bits.OnesCount64(set) < quorum {
			continue
		}
		good := true
		for i := range cut {
			good = good && (set>>i&1 == 0 || cut[i]&set == 0)
		}
		if good {
			return true
		}
	}
	return false
}
