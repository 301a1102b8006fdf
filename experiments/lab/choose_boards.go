// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/choose"
	"github.com/edgebft/edgebft/netsim/topology"
)

// advisedBoard is the role that edgebft choose gives to one machine.
type advisedBoard struct {
	Place string `json:"place"`
	Host  string `json:"host,omitempty"`
	// Replica is nil if the protocol does not need the board.
	Replica *int `json:"replica"`
	Portal  bool `json:"portal"`
}

func adviseBoards(t *topology.Topology, best *choose.Candidate, portals int) (boards []advisedBoard) {
	for i, name := range best.Boards {
		place := slices.IndexFunc(t.Places, func(p topology.Place) bool { return p.Name == name })
		b := advisedBoard{Place: name, Host: t.Places[place].Host}
		if slices.Contains(best.Boards[:i], name) { // more machines than a calibration has measured
			b.Host = ""
		}
		if i < best.N {
			b.Replica, b.Portal = new(i), i < portals
		}
		boards = append(boards, b)
	}
	return boards
}

func printBoards(w io.Writer, boards []advisedBoard) {
	heading := "boards"
	for _, b := range boards {
		role := "not needed"
		if b.Replica != nil {
			role = fmt.Sprint("replica ", *b.Replica)
		}
		switch isFirst := b.Replica != nil && *b.Replica == 0; {
		case isFirst && b.Portal:
			role += ", the first leader and the active portal"
		case isFirst:
			role += ", the first leader"
		case b.Portal:
			role += ", a standby portal"
		}
		name := b.Place
		if b.Host != "" {
			name += " (" + b.Host + ")"
		}
		fmt.Fprintf(w, "%-8s %s: %s\n", heading, name, role)
		heading = ""
	}
}

// hostsArgument returns the value of --hosts that puts each replica on its board, with placeholders for unknown hosts.
func hostsArgument(boards []advisedBoard) string {
	var hosts []string
	for _, b := range boards {
		if b.Replica != nil {
			hosts = append(hosts, cmp.Or(b.Host, "HOST-AT-"+strings.ToUpper(b.Place)))
		}
	}
	return cmp.Or(strings.Join(hosts, ","), "HOST,...")
}
