// SPDX-License-Identifier: Apache-2.0

package edgebft

import (
	"os"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/cli"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// Main runs the edgebft command line with additional protocols. It does not return: the process exits with one of the
// edgebft exit codes.
func Main(entries ...protocols.Entry) { Program{Protocols: entries}.Main() }

// Program extends edgebft with protocols, Abstract instances, applications and topologies, which all commands accept by
// name. Duplicate names are rejected at startup.
type Program struct {
	// Protocols run in the simulator and, if their entry supports it, on real processes.
	Protocols []protocols.Entry
	// Instances can be used in compositions of the Abstract framework: compose: [mine, backup].
	Instances []abstract.Kind
	// Applications are executed by replicas; their generators create client requests. See [NewStoreApplication] and
	// [NewApplication].
	Applications []workloads.App
	// Topologies are the contents of topology files (see netsim/topology), registered under the names they declare.
	Topologies [][]byte
}

// Main runs the command line, or a replica daemon when the process was started by "cluster up". It does not return.
//
// A copy of the binary named edgebftd always runs as a daemon.
func (p Program) Main() { os.Exit(cli.Main(p.extensions(), instanceSources)) }

func (p Program) extensions() *catalog.Own {
	own := catalog.Own(p)
	return &own
}
