// SPDX-License-Identifier: Apache-2.0

package pings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/base/csvtable"
)

// selectSites returns the sites that the user has selected (wanted), in the order of that selection. It looks for them
// in header and in the cells of the given columns, and reads r to its end to do so.
func selectSites(file string, wanted, header []string, r *csvtable.Reader, columns ...int) (*sites, error) {
	if len(wanted) < 2 || len(wanted) > maxSites {
		return nil, fmt.Errorf("%s: select 2 to %d sites, not %d; commas separate them", file, maxSites, len(wanted))
	}
	var names []string
	spellings, keys := map[string]bool{}, map[string]bool{}
	add := func(name string) {
		if name == "" || spellings[name] {
			return
		}
		name = strings.Clone(name)
		if spellings[name] = true; !keys[siteKey(name)] {
			names, keys[siteKey(name)] = append(names, name), true
		}
	}
	for _, name := range header {
		add(name)
	}
	for r.Next() {
		for _, column := range columns {
			add(r.Text(column))
		}
	}
	if err := r.Err(); err != nil {
		return nil, err
	}
	s := &sites{indexByKey: map[string]int{}, isSubset: true}
	for _, name := range wanted {
		i, err := Find(name, names)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		if s.has(names[i]) || slices.Contains(s.names, placeName(name)) {
			return nil, fmt.Errorf("%s: %w", file, SelectedTwice(name))
		}
		s.indexByKey[siteKey(names[i])] = len(s.names)
		s.names, s.originalNames = append(s.names, placeName(name)), append(s.originalNames, names[i])
	}
	return s, nil
}

// SelectedTwice returns the error for a selection that repeats a site.
func SelectedTwice(name string) error {
	return fmt.Errorf("site %q is selected twice; to give it more replicas, repeat it in replica_sites", name)
}

// convertSubmatrix builds a topology from the wanted sites of a matrix. Each site needs a row or a column, but need not
// have both. A cell with the value 0 means that the path was not measured.
func convertSubmatrix(file string, data []byte, wanted []string) ([]byte, error) {
	r, names, err := csvtable.NewLabelled(file, data, siteKey, rttUnit)
	if err != nil {
		return nil, err
	}
	header := r.Line()
	s, err := selectSites(file, wanted, names[1:], r, 0)
	if err != nil {
		return nil, err
	}
	columns := make([]int, len(s.names))
	for i, name := range names[1:] {
		if at, ok := s.indexByKey[siteKey(name)]; ok && columns[at] != 0 {
			return nil, fmt.Errorf("%s:%d: two columns are called %s; rename or remove one", file, header, name)
		} else if ok {
			columns[at] = i + 1
		}
	}
	r.Rewind()
	measured, _, err := readRows(r, s, columns)
	if err != nil {
		return nil, err
	}
	return formatTopology(file, s, []int64{0}, map[int64]rttSamples{0: measured})
}
