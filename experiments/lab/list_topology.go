// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/topofile"
)

// ListTopology prints the topology file for a topology or a latency table. The parameter "set" may hold an override
// "sites=..." that selects some of the sites.
func ListTopology(w IO, name string, set ...string) error {
	s, err := readScenario("", set)
	if err != nil {
		return err
	}
	source, err := topofile.Source(name, w.catalog().TopologyFiles[name], s.Sites)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	t, err := assembly.LoadTopology(name, source)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	return printDetails(w, listEntry{Name: t.Name, Doc: t.Doc, Source: string(source.Data)})
}
