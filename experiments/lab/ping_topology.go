// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"

	"github.com/edgebft/edgebft/experiments/exit"
	roundtrips "github.com/edgebft/edgebft/internal/format/pings"
	"github.com/edgebft/edgebft/netsim/topology"
)

// measured prints the topology that is made from a table of pings.
func measured(w IO, file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	source, err := roundtrips.Topology(file, data)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	t, err := topology.Parse(file, source)
	if err != nil {
		return err
	}
	return detail(w, listed{Name: t.Name, Doc: t.Doc, Source: string(source)})
}
