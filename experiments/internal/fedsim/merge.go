// SPDX-License-Identifier: Apache-2.0

package fedsim

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
)

// Merge adds the checks, counters and notes of each ledger's result to the federation's result.
func Merge(r *result.Result, ledgers []*Ledger, parts []*result.Result) {
	for _, v := range verdictsByInvariant(&r.Safety) {
		*v = result.Pass
	}
	r.Counters, r.Shape = make(map[string]uint64), &result.Shape{Entry: "portal"}
	for i, p := range parts {
		mergeSafety(&r.Safety, &p.Safety, ledgers[i])
		mergeValidity(&r.Validity, &p.Validity, ledgers[i])
		r.ViewChanges, r.InstanceChanges = r.ViewChanges+p.ViewChanges, r.InstanceChanges+p.InstanceChanges
		r.Warnings, r.Faults = union(r.Warnings, p.Warnings), union(r.Faults, p.Faults)
		if i > 0 {
			mergeSite(r, p)
		} else {
			r.Labels = union(r.Labels, slices.DeleteFunc(p.Labels, func(l string) bool { return l == "closed loop" }))
		}
	}
	r.Instances = mergeInstances(parts[1:])
}

func mergeSite(r, site *result.Result) {
	r.Labels = union(r.Labels, site.Labels)
	r.Shape.Devices += site.Shape.Devices
	r.Shape.Radios += site.Shape.Radios
	r.Shape.Portals += site.Shape.Portals
	for name, v := range site.Counters {
		if name == "most_waiting" {
			r.Counters[name] = max(r.Counters[name], v)
		} else {
			r.Counters[name] += v
		}
	}
}

// mergeInstances combines the instance statistics of the sites that run a composition. Each site's shares are weighted
// by its committed requests.
func mergeInstances(sites []*result.Result) (list []result.Instance) {
	var total int64
	served := make(map[string]int64)
	for _, site := range sites {
		for _, x := range site.Instances {
			i := slices.IndexFunc(list, func(y result.Instance) bool { return y.Kind == x.Kind })
			if i < 0 {
				i, list = len(list), append(list, result.Instance{Kind: x.Kind})
			}
			list[i].Ended, list[i].Committed = list[i].Ended+x.Ended, list[i].Committed+x.Committed
			if x.Share != nil {
				served[x.Kind] += int64(*x.Share) * site.Committed
				total += int64(*x.Share) * site.Committed
			}
		}
	}
	for i := 0; i < len(list) && total > 0; i++ {
		list[i].Share = new(result.FixedRatio(served[list[i].Kind], total))
	}
	return list
}

func verdictsByInvariant(s *result.Safety) map[string]*result.Verdict {
	return map[string]*result.Verdict{
		"agreement": &s.Agreement, "integrity": &s.Integrity, "validity": &s.Validity, "linearizable": &s.Linearizable,
		"liveness": &s.Liveness, "root": &s.Root, "application": &s.Application,
	}
}

// mergeSafety keeps the worst verdicts. A violation counts even during XFT anarchy, because other ledgers rely on this
// ledger's certificates.
func mergeSafety(all, own *result.Safety, l *Ledger) {
	merged := verdictsByInvariant(all)
	for name, v := range verdictsByInvariant(own) {
		if *v != result.Pass && *merged[name] != result.Fail {
			*merged[name] = *v
		}
	}
	all.Unchecked = union(all.Unchecked, own.Unchecked)
	for _, v := range own.Violations {
		v.Detail = fmt.Sprintf("%v: %s", l, v.Detail)
		all.Violations = append(all.Violations, v)
	}
}

// mergeValidity keeps the reasons of the first invalid ledger, and the busiest resource among all ledgers.
func mergeValidity(all, own *result.Validity, l *Ledger) {
	if all.Valid {
		all.Valid = own.Valid
		for _, reason := range own.Reasons {
			all.Reasons = append(all.Reasons, fmt.Sprintf("%s (%v)", reason, l))
		}
	}
	all.GeneratorLimited = all.GeneratorLimited || own.GeneratorLimited
	all.GeneratorCPUPermille = max(all.GeneratorCPUPermille, own.GeneratorCPUPermille)
	if own.BottleneckPermille > all.BottleneckPermille {
		all.Bottleneck, all.BottleneckPermille = own.Bottleneck, own.BottleneckPermille
	}
}

func union[T comparable](list, more []T) []T {
	for _, x := range more {
		if !slices.Contains(list, x) {
			list = append(list, x)
		}
	}
	return list
}
