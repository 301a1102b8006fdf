// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
)

// maxListedInPlacement is the maximum number of replicas per site, and of unused sites, in text output.
const maxListedInPlacement = 4

func placementRows(p *result.Placement) [][]string {
	if p == nil {
		return nil
	}
	var replicas, clients []string
	for _, site := range p.Sites {
		if len(site.Replicas) > 0 {
			replicas = append(replicas, site.Name+" "+formatReplicaNumbers(site.Replicas))
		}
		if site.Clients > 0 {
			clients = append(clients, fmt.Sprint(site.Clients, " at ", site.Name))
		}
	}
	rows := [][]string{
		{"replica placement", p.Order + ": " + strings.Join(replicas, "; ")},
		{"client placement", strings.Join(clients, ", ")},
	}
	if n := len(p.Unused); n > 0 {
		names := strings.Join(p.Unused[:min(n, maxListedInPlacement)], ", ")
		if n > maxListedInPlacement {
			names += ", ..."
		}
		text := fmt.Sprintf("%d of %d (%s); select sites with --sites", n, n+len(p.Sites), names)
		rows = append(rows, []string{"unused sites", text})
	}
	return rows
}

// formatReplicaNumbers formats an ascending list of replica ids, and abbreviates a long list.
func formatReplicaNumbers(ids []int) string {
	n := len(ids)
	switch {
	case n > 1 && ids[n-1]-ids[0] == n-1:
		return fmt.Sprintf("%d-%d", ids[0], ids[n-1])
	case n > maxListedInPlacement:
		return fmt.Sprintf("%d, %d, ... (%d replicas)", ids[0], ids[1], n)
	}
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ", ")
}

// printPlacements prints the replica placements that the cells use, without duplicates. It writes to w.Err, because
// programs parse the standard output of a dry run.
func (w IO) printPlacements(cells ...*suite.Cell) {
	seen := map[string]bool{}
	for _, cell := range cells {
		s := cell.Scenario
		t, err := assembly.LoadTopology(s.Topology, s.EffectiveTopology())
		if err != nil || w.Quiet || s.Mode == scenario.Cluster { // Resolve has reported any error
			continue
		}
		for _, row := range placementRows(assembly.Placement(s, t)) {
			if line := row[0] + ": " + row[1]; !seen[line] {
				seen[line] = true
				fmt.Fprintln(w.Err, line)
			}
		}
	}
}
