// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// commandFixture runs the real commands on test machines, from a temporary working directory.
type commandFixture struct {
	*testing.T
	machines []*testMachine
	config   string
	program  string
}

// newCommandFixture builds the commands, changes to a temporary directory, and erases the test machines.
func newCommandFixture(t *testing.T, machines []*testMachine, config string) *commandFixture {
	testenv.Program(t, "edgebftd")
	s := &commandFixture{t, machines, config, testenv.Program(t, "edgebft")}
	t.Chdir(t.TempDir())
	for i := range machines {
		s.erase(i)
	}
	return s
}

func (s *commandFixture) erase(i int) {
	s.machines[i].runDirectly(s, `kill -9 $(cat /run/edgebft*.pid)
rm -rf /run/edgebft* /run/restarts /var/lib/edgebft* /var/lib/private /usr/local/bin/edgebft* /usr/local/lib/edgebft* \
	/etc/systemd/system/edgebft*`)
}

// tryCommand runs a command line, in which SSH and HOSTS stand for the flags that select the machines.
func (s *commandFixture) tryCommand(line string) (string, error) {
	var hosts []string
	for _, m := range s.machines {
		hosts = append(hosts, m.address)
	}
	line = strings.NewReplacer("SSH", "--ssh-config "+s.config, "HOSTS", "--hosts "+strings.Join(hosts, ",")).Replace(line)
	out, err := exec.Command(s.program, strings.Fields(line)...).CombinedOutput()
	return string(out), err
}

func (s *commandFixture) run(line string) string {
	s.Helper()
	out, err := s.tryCommand(line)
	require.NoError(s, err, "%s: %s", line, out)
	return out
}

func (s *commandFixture) requireFailure(line string, reasons ...string) {
	s.Helper()
	out, err := s.tryCommand(line)
	require.Error(s, err, "%s: %s", line, out)
	for _, reason := range reasons {
		require.Contains(s, out, reason, line)
	}
}

func (s *commandFixture) runScript(script string) {
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	require.NoError(s, err, "%s", out)
}

func (s *commandFixture) awaitListener(machine, port int) {
	testenv.Eventually(s, fmt.Sprint("a service listens on port ", port), func() bool {
		return s.machines[machine].runDirectly(s, fmt.Sprint("ss -Hltn sport = ", port)) != ""
	})
}

func TestNewDiskTakesOneCommand(t *testing.T) {
	testenv.Long(t)
	if !isolateNetwork(t) {
		return
	}
	machines, config := startMachines(t, 4)
	board := machines[0].address
	for protocol, n := range map[string]int{"quorum": 4, "chain": 4, "rbft": 4, "xpaxos": 3} {
		t.Run(protocol, func(t *testing.T) {
			s := newCommandFixture(t, machines[:n], config)
			s.run("cluster init edge HOSTS --port 7300 --f 1 --workload kv --clients 2 --protocol " + protocol)
			s.run("cluster deploy edge SSH")
			s.run("load edge --duration 300ms")
			s.erase(0)
			s.requireFailure("cluster deploy edge SSH --dry-run", "member replace edge 0")
			s.run("cluster member replace edge 0 SSH --hosts " + board)
			s.erase(0)
			s.requireFailure("cluster member replace edge 0 SSH", fmt.Sprint("replace replica ", n))
			require.Contains(t, s.run("cluster deploy edge SSH --dry-run"), fmt.Sprint("member replace edge ", n))
			for range 2 {
				out := s.run(fmt.Sprint("cluster member replace edge SSH ", n))
				require.Regexp(t, fmt.Sprintf(`%d +%s:7300 +member`, n+1, board), out)
			}
			s.run("load edge --duration 300ms")
			require.Contains(t, s.run("cluster status edge"), fmt.Sprintf("%d of %[1]d members are ready", n))
		})
	}
	t.Run("marketplace", func(t *testing.T) {
		s := newCommandFixture(t, machines, config)
		s.run("portal genesis new shop")
		s.run("cluster init edge HOSTS --protocol chain --genesis shop/genesis.yaml --keys shop/keys")
		s.run("cluster deploy edge SSH --portals " + board)
		s.awaitListener(0, 8080)
		require.NoError(t, os.WriteFile("edge/portal-0/portal.env", []byte("FLAGS=--tls-certificate /a --tls-key /b"), 0o644))
		s.requireFailure("cluster deploy edge SSH", "/a is missing", "/b is missing")
		require.Equal(t, "2", machines[0].countServiceStarts(t))
		s.erase(0)
		s.requireFailure("cluster member replace edge 0 SSH", "proposal.yaml")
		for i := range 2 {
			s.run(fmt.Sprintf("cluster admin approve edge/proposal.yaml --key shop/keys/administrator-%d.key", i))
		}
		s.requireFailure("cluster member replace edge 0 SSH", "the member is replaced", "/a is missing")
		s.runScript("echo FLAGS= >edge/portal-0/portal.env")
		s.run("cluster member replace edge 0 SSH")
		s.awaitListener(0, 8080)
	})
	t.Run("services", func(t *testing.T) {
		s := newCommandFixture(t, machines, config)
		s.run("cluster init edge HOSTS --f 1 --workload kv --clients 2 --protocol chain")
		s.run("cluster deploy edge SSH --gateways clients-0=m0")
		s.run("cluster follower add edge relay-0 SSH --address " + board)
		s.erase(0)
		machines[0].runDirectly(t, "mkdir "+unitFile+".new") // interrupts the installation
		s.requireFailure("cluster member replace edge 0 SSH", "rerun the command")
		machines[0].runDirectly(t, "rmdir "+unitFile+".new")
		require.Contains(t, s.run("cluster member replace edge 0 SSH"), "idempotency keys")
		s.awaitListener(0, 8470)
		machines[0].runDirectly(t, "/usr/local/bin/systemctl is-active "+followerUnit)
	})
	t.Run("stale copy", func(t *testing.T) {
		s := newCommandFixture(t, machines, config)
		s.run("cluster init edge HOSTS --f 1 --workload kv --clients 2 --protocol pbft")
		s.runScript("cp -a edge copy")
		s.run("cluster deploy edge SSH --copy-secrets")
		s.run("load edge --duration 300ms")
		s.erase(0)
		s.run("cluster deploy copy SSH")
		log := machines[0].runDirectly(t, "cat /run/edgebft.log")
		require.Contains(t, log, `"boot":"wiped"`)
		require.NotContains(t, log, `"boot":"fresh"`)
	})
}

func TestDeployProtectsAServingCluster(t *testing.T) {
	testenv.Long(t)
	if !isolateNetwork(t) {
		return
	}
	machines, config := startMachines(t, 4)
	s := newCommandFixture(t, machines, config)
	restarts := func() (counts string) {
		for _, m := range machines {
			counts += m.countServiceStarts(t)
		}
		return counts
	}
	s.run("cluster init edge HOSTS --f 1 --workload kv --clients 2 --protocol rbft --set options.edge=true")
	s.run("cluster deploy edge SSH")

	// A setting that only the daemon rejects must take down just one replica before the deployment stops. This must hold
	// even in a new cluster, where no replica reports that it has caught up.
	s.runScript(`cp -a edge good; sed -i '/^pprof/d; $a pprof: nowhere' edge/replica-*/node.yaml`)
	for _, m := range machines {
		m.runDirectly(t, `sed -i 's/^is-active) running/& || { echo failed; exit 3; }/' /usr/local/bin/systemctl`)
	}
	s.requireFailure("cluster deploy edge SSH", "keeps failing")
	before := restarts()
	require.Equal(t, 1, strings.Count(before, "2"), before)
	down := strings.Index(before, "2")

	s.requireFailure(fmt.Sprint("cluster deploy edge SSH --exclude ", down), "nothing was changed",
		"without losing the quorum")
	s.runScript(`sed -Ei 's/(edge: "?)(true|1)/\1false/' edge/scenario.yaml; sed -i s/aes-cmac/hmac-sha256/ edge/cluster.yaml
echo 'fsynk: never' >>edge/replica-3/node.yaml; echo 'FLAGS=--token-file token --lisen :1' >edge/clients-0/gateway.env`)
	s.requireFailure("cluster deploy edge SSH --gateways clients-0=m1 --program /bin/sh",
		"options.edge", "mac is hmac-sha256", "fsynk", "token is missing", "--lisen", "is not a build of edgebftd")
	require.Equal(t, before, restarts())

	s.runScript("rm -r edge; mv good edge")
	replace := fmt.Sprint("cluster member replace edge SSH ", down)
	s.requireFailure(replace, "still has the key or data")
	require.NotContains(t, s.run("cluster member list edge"), "waits")
	require.NoDirExists(t, "edge/replica-4")
	machines[down].runDirectly(t, "rm -r "+privateKeyFile+" "+nodeDir+"/data") // as if an older release had deployed to a new disk
	s.run(replace)
	s.requireFailure("cluster member replace edge 4 SSH", "is the address of replica 4")
}
