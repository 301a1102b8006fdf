// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"math/bits"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// A permanent link failure is neither a crash nor a partition: each replica may still reach some others. A crash fault
// tolerant protocol must serve clients as long as a majority is fully connected. Schedules of BFT protocols omit these
// faults, because Byzantine faults subsume them.

// ExcuseCut means that links have failed permanently, and no fully connected quorum remains.
const ExcuseCut = "cut"

const allMessagesPPM = strict.PPM(1_000_000)

// failLinks makes links fail permanently, except within a random majority.
func (f *faultDraw) failLinks() {
	shuffled := f.Perm(f.s.Machines())
	majority := len(shuffled)/2 + 1
	for i, a := range shuffled {
		for _, b := range shuffled[max(majority, i+1):] {
			if f.oneIn(3) {
				continue
			}
			at := f.between(0, int64(f.horizon/2)) / 1000 * 1000
			f.s.Faults = append(f.s.Faults, scenario.Fault{Kind: "corrupt", At: strict.Duration(at), From: replicaNodes([]int{a, b}), To: replicaNodes([]int{a, b}), Corrupt: allMessagesPPM})
		}
	}
}

// failedLinks returns one bit set per replica. The set holds the senders whose links to that replica fail permanently.
// It returns nil if all links heal.
func failedLinks(s *scenario.Scenario) []uint64 {
	var out []uint64
	for i := range s.Faults {
		f := &s.Faults[i]
		if f.Kind != "corrupt" || f.For != 0 || f.Corrupt != allMessagesPPM {
			continue
		}
		if out == nil {
			out = make([]uint64, s.N)
		}
		for _, from := range f.From {
			for _, to := range f.To {
				a, ok := from.Replica()
				b, toOK := to.Replica()
				if ok && toOK && a != b && a < s.N && b < s.N && a < 64 {
					out[b] |= 1 << a
				}
			}
		}
	}
	return out
}

// hasConnectedQuorum reports whether at least quorum replicas remain fully connected.
func hasConnectedQuorum(cut []uint64, quorum int) bool {
	for set := uint64(1); set < 1<<min(len(cut), 16); set++ { // explored clusters have at most a dozen replicas
		if bits.OnesCount64(set) < quorum {
			continue
		}
		connected := true
		for i := range cut {
			connected = connected && (set>>i&1 == 0 || cut[i]&set == 0)
		}
		if connected {
			return true
		}
	}
	return false
}
