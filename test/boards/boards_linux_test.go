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
	requirePackages(t)
	if !netns.Isolate(t) {
		return
	}
	t.Setenv("CGO_ENABLED", "0") // build the programs as for a release
	s := newSite(t)
	s.install(t, testenv.Program(t, "edgebft"), testenv.Program(t, "edgebftd"))
	t.Run("measure", s.measure)
	t.Run("operate", func(t *testing.T) {
		s.deploy(t)
		s.writeNextGeneration(t, 0)
		s.replaceDisk(t)
		s.writeNextGeneration(t, 1)
		s.upgrade(t)
		// every quorum now includes the new disk and the board behind NAT
		s.boards[1].runAsRoot(t, "systemctl stop edgebft")
		s.writeNextGeneration(t, 2)
	})
}

func (s *site) measure(t *testing.T) {
	calibrate := commandFromManual(t, "boards", "edgebft calibrate")
	sweep := commandFromManual(t, "boards",
		"edgebft sweep") + " --where run=replicas --where clients=4 --where variant=chain"
	s.requireRefusal(t, "unreachable host", calibrate, unreachableHostFault)
	s.requireRefusal(t, "silent host", sweep, silentHostFault)
	s.requireRefusal(t, "silent mDNS host", calibrate, unresolvableHostFault)
	s.requireRefusal(t, "closed ports", calibrate, closedPortsFault)
	s.requireRefusal(t, "no usable directory", sweep, noDirectoryFault)
	s.requireRefusal(t, "empty list", `edgebft sweep marketplace --machines ""`, fault{advicePattern: `--machines.*empty`})
	s.requireRefusal(t, "several problems", calibrate, missingSSHKeyFault, noDirectoryFault, silentHostFault)

	// The boards share this machine's processors, so their measurements vary widely.
	s.requireNoLeftovers(t, func() { s.run(t, calibrate+" --force") }, "boards")
	s.run(t, "test -s boards/profile.yaml; test -s boards/topology.yaml")
	s.requireNoLeftovers(t, func() { s.run(t, sweep+" --topology boards/topology.yaml --costs boards/profile.yaml") }, "results")
	s.run(t, "test -s results/marketplace*-cluster/report.html")
}

func (s *site) deploy(t *testing.T) {
	s.run(t, commandFromManual(t, "deployment",
		"edgebft cluster init")+fmt.Sprint(" --workload kv --set workload.keys=", registerCount))
	deploy := commandFromManual(t, "deployment", "edgebft cluster deploy")
	s.requireRefusal(t, "sudo password", deploy, sudoPasswordFault)
	s.requireRefusal(t, "several problems", deploy, sudoPasswordFault, missingSSHKeyFault, silentHostFault)
	s.requireRefusal(t, "mDNS name beyond a router", deploy, otherSubnetFault)
	s.run(t, deploy)
	s.run(t, commandFromManual(t, "deployment", "edgebft cluster status"))
	s.run(t, commandFromManual(t, "clients", "edgebft cluster identity add"))
	s.requireRefusal(t, "edited options", deploy, editedOptionsFault)
	s.requireRefusal(t, "silent member", deploy, silentHostFault)
}

func (s *site) replaceDisk(t *testing.T) {
	deploy := commandFromManual(t, "deployment", "edgebft cluster deploy")
	replace := commandFromManual(t, "reconfiguration", "edgebft cluster member replace edge 2 --user")
	// The next command lists the gateway that was started by hand in gateway-targets.json. That must not be the refusal,
	// which may change no file.
	s.tryRun(t, commandFromManual(t, "deployment", "edgebft cluster status"))
	b := s.boards[2]
	b.powerOff()
	s.bootWithBlankDisk(t, b)
	before := s.lifecycleEvents(t)
	s.requireRefusal(t, "new host key", deploy, fault{advicePattern: "ssh-keygen -R.*" + b.address})
	s.run(t, "ssh-keygen -R "+b.address)
	s.acceptHostKey(t, b)
	s.requireRefusal(t, "blank member", deploy, fault{advicePattern: replace})
	s.run(t, replace)
	for _, event := range s.lifecycleEvents(t)[len(before):] {
		assert.Equal(t, b.name+" up", event, "no replica may stop\n%s", b.runAsRoot(t, "journalctl -u edgebft -o cat"))
	}
	require.NotEmpty(t, b.runAsRoot(t, "ss -Hltn sport = 7000"), "the replacement uses the same port")
}

// upgrade upgrades the replicas to a stripped build of the same daemon. A released version cannot be used, because none
// supports these boards.
func (s *site) upgrade(t *testing.T) {
	const running = "sha256sum </proc/$(systemctl show -p MainPID --value edgebft)/exe"
	s.install(t, testenv.Program(t, "edgebftd", "-ldflags=-s"))
	want := s.controller.runAsRoot(t, "sha256sum </opt/edgebftd")
	require.NotEqual(t, want, s.controller.runAsRoot(t, running))
	before := s.lifecycleEvents(t)
	s.run(t, commandFromManual(t, "upgrades", "edgebft cluster deploy"))
	s.requireRollingRestart(t, s.lifecycleEvents(t)[len(before):])
	s.run(t, commandFromManual(t, "upgrades", "edgebft cluster upgrade"))
	for _, b := range s.boards {
		require.Equal(t, want, b.runAsRoot(t, running), b.name)
	}
	s.run(t, commandFromManual(t, "deployment", "edgebft cluster status"))
}
