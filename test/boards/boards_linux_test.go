// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/netns"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m) }

func TestManualWorksOnOrdinaryBoards(t *testing.T) {
	testenv.Long(t)
	needPackages(t)
	if !netns.Isolate(t) {
		return
	}
	t.Setenv("CGO_ENABLED", "0") // as released
	s := newSite(t)
	s.install(t, testenv.Program(t, "edgebft"), testenv.Program(t, "edgebftd"))
	t.Run("measure", s.measure)
	t.Run("operate", func(t *testing.T) {
		s.deploy(t)
		s.writeNextGeneration(t, 0)
		s.replaceDisk(t)
		s.writeNextGeneration(t, 1)
		s.upgrade(t)
		s.boards[1].root(t, "systemctl stop edgebft") // every quorum now includes the new disk and the board behind NAT
		s.writeNextGeneration(t, 2)
	})
}

func (s *site) measure(t *testing.T) {
	calibrate := manual(t, "boards", "edgebft calibrate")
	sweep := manual(t, "boards", "edgebft sweep") + " --where run=replicas --where clients=4 --where variant=chain"
	s.refuses(t, "unreachable host", calibrate, unreachable)
	s.refuses(t, "silent host", sweep, silent)
	s.refuses(t, "silent mDNS host", calibrate, unnamed)
	s.refuses(t, "closed ports", calibrate, closedPorts)
	s.refuses(t, "no usable directory", sweep, noDirectory)
	s.refuses(t, "empty list", `edgebft sweep marketplace --machines ""`, fault{remedy: `--machines.*empty`})
	s.refuses(t, "several problems", calibrate, noKey, noDirectory, silent)

	// The boards share this machine's processors, so their measurements vary widely.
	s.leavesNothing(t, func() { s.run(t, calibrate+" --force") }, "boards")
	s.run(t, "test -s boards/profile.yaml; test -s boards/topology.yaml")
	s.leavesNothing(t, func() { s.run(t, sweep+" --topology boards/topology.yaml --costs boards/profile.yaml") }, "results")
	s.run(t, "test -s results/marketplace*-cluster/report.html")
}

func (s *site) deploy(t *testing.T) {
	s.run(t, manual(t, "deployment", "edgebft cluster init")+fmt.Sprint(" --workload kv --set workload.keys=", registers))
	deploy := manual(t, "deployment", "edgebft cluster deploy")
	s.refuses(t, "sudo password", deploy, sudoPassword)
	s.refuses(t, "several problems", deploy, sudoPassword, noKey, silent)
	s.refuses(t, "mDNS name beyond a router", deploy, otherSubnet)
	s.run(t, deploy)
	s.run(t, manual(t, "deployment", "edgebft cluster status"))
	s.run(t, manual(t, "clients", "edgebft cluster identity add"))
	s.refuses(t, "edited options", deploy, editedOptions)
	s.refuses(t, "silent member", deploy, silent)
}

func (s *site) replaceDisk(t *testing.T) {
	deploy := manual(t, "deployment", "edgebft cluster deploy")
	replace := manual(t, "reconfiguration", "edgebft cluster member replace edge 2 --user")
	b := s.boards[2]
	b.powerOff()
	s.bootBlank(t, b)
	before := s.lifecycle(t)
	s.refuses(t, "new host key", deploy, fault{remedy: "ssh-keygen -R.*" + b.address})
	s.run(t, "ssh-keygen -R "+b.address)
	s.acceptHostKey(t, b)
	s.refuses(t, "blank member", deploy, fault{remedy: replace})
	s.run(t, replace)
	for _, event := range s.lifecycle(t)[len(before):] {
		assert.Equal(t, b.name+" up", event, "no replica may stop\n%s", b.root(t, "journalctl -u edgebft -o cat"))
	}
	require.NotEmpty(t, b.root(t, "ss -Hltn sport = 7000"), "the replacement uses the same port")
}

// upgrade installs a stripped build of the daemon, because no release supports these boards.
func (s *site) upgrade(t *testing.T) {
	const running = "sha256sum </proc/$(systemctl show -p MainPID --value edgebft)/exe"
	s.install(t, testenv.Program(t, "edgebftd", "-ldflags=-s"))
	want := s.controller.root(t, "sha256sum </opt/edgebftd")
	require.NotEqual(t, want, s.controller.root(t, running))
	before := s.lifecycle(t)
	s.run(t, manual(t, "upgrades", "edgebft cluster deploy"))
	s.requireRolling(t, s.lifecycle(t)[len(before):])
	s.run(t, manual(t, "upgrades", "edgebft cluster upgrade"))
	for _, b := range s.boards {
		require.Equal(t, want, b.root(t, running), b.name)
	}
	s.run(t, manual(t, "deployment", "edgebft cluster status"))
}
