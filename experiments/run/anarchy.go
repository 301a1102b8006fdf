// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
)

// reportAnarchy records the intervals in which a cross-fault (XFT) protocol was in anarchy: some replica was Byzantine,
// and more than f replicas in total were Byzantine, crashed or partitioned. The protocol then gives no guarantees, so
// the resulting violations are marked as excused.
func (x *run) reportAnarchy(r *result.Result, found []protocols.Violation) {
	if x.anarchy == nil {
		if x.Entry.FaultModel == protocols.CrossFault {
			r.Labels = append(r.Labels, fmt.Sprintf("anarchy is not detected with more than %d replicas", observe.MaxAnarchyReplicas))
		}
		return
	}
	for _, a := range x.anarchy.Intervals() {
		r.Anarchy = append(r.Anarchy, result.Anarchy{
			FromS: result.Seconds(a.From), ToS: result.Seconds(a.To),
			Crashed: a.Worst.Crashed, NonCrash: a.Worst.NonCrash, Partitioned: a.Worst.Partitioned,
		})
	}
	void, ok := x.anarchy.Void()
	if !ok {
		return
	}
	since := result.Seconds(void)
	s := &r.Safety
	s.VoidS = &since
	// Anarchy does not excuse a violation that occurred before the guarantees became void. Nor does it excuse the
	// violation of a local invariant, which a correct node must keep however many other nodes are faulty. The list
	// "found" is bounded, but it is in order of discovery, so it keeps the earliest violations.
	inexcusable := func(v protocols.Violation) bool { return v.At < void || observe.Personal(v.Invariant) }
	tryExcuse := func(name string, v result.Verdict) {
		if v == result.Pass || slices.Contains(s.Unchecked, name) || slices.Contains(s.Excused, name) {
			return
		}
		if !slices.ContainsFunc(found, func(v protocols.Violation) bool { return v.Invariant == name && inexcusable(v) }) {
			s.Excused = append(s.Excused, name)
		}
	}
	tryExcuse(observe.Agreement, s.Agreement)
	tryExcuse(observe.Integrity, s.Integrity)
	tryExcuse(observe.Validity, s.Validity)
	tryExcuse(observe.Linearizable, s.Linearizable)
	tryExcuse(observe.Root, s.Root)
	tryExcuse(observe.Liveness, s.Liveness)
	for _, v := range found {
		tryExcuse(v.Invariant, result.Fail)
	}
	broken := slices.DeleteFunc(slices.Clone(s.Excused), func(name string) bool {
		return !slices.ContainsFunc(found, func(v protocols.Violation) bool { return v.Invariant == name })
	})
	label := fmt.Sprintf("anarchy: no guarantee holds from %s s on", since)
	if len(broken) > 0 {
		label += "; invariants violated since then: " + strings.Join(broken, ", ")
	}
	r.Labels = append(r.Labels, label)
}
