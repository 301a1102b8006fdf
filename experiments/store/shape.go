// SPDX-License-Identifier: Apache-2.0

package store

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// shapeColumns returns the last columns of index.csv, which describe result.Shape. The prefix "shape_" distinguishes
// them from axes such as radios. The function returns nil if all results come from earlier releases: the index of such
// results must not change, because ARTIFACT.md publishes its checksum.
func shapeColumns(records []*Record) []indexColumn {
	if !slices.ContainsFunc(records, func(r *Record) bool { return r.Result != nil && r.Result.Shape != nil }) {
		return nil
	}
	shapes := map[*Record]*result.Shape{}
	for _, r := range records {
		if r.Result == nil {
			continue
		}
		if r.Result.Shape != nil {
			shapes[r] = r.Result.Shape
		} else if s, err := scenario.Parse(ManifestFile, r.Manifest.Scenario); err == nil {
			shapes[r], _ = r.Result.ShapeFrom(s)
		}
	}
	column := func(name string, value func(*result.Shape) any) indexColumn {
		return indexColumn{"shape_" + name, func(r *Record) string {
			if shapes[r] == nil {
				return ""
			}
			return formatValue(value(shapes[r]))
		}}
	}
	return []indexColumn{
		column("devices", func(s *result.Shape) any { return s.Devices }),
		column("radios", func(s *result.Shape) any { return s.Radios }),
		column("entry", func(s *result.Shape) any { return s.Entry }),
		column("portals", func(s *result.Shape) any { return s.Portals }),
		column("undeployable", func(s *result.Shape) any { return s.Undeployable != "" }),
		column("unvalidated", func(s *result.Shape) any { return s.Unvalidated }),
	}
}
