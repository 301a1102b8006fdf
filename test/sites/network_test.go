// SPDX-License-Identifier: Apache-2.0

//go:build linux

package sites

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// host is the machine of one ledger.
type host struct {
	ip            string
	commandPrefix []string // the command prefix that enters the host's network namespace
	program       string   // the installed edgebft; empty for the current sources
}

var loopback = host{ip: "127.0.0.1"}

// rerunInNamespaces reruns a test in new Linux namespaces, where the test acts as the router between the hosts. It
// returns true in the rerun and false in the original run. All processes of the rerun end with it.
func rerunInNamespaces(t *testing.T) bool {
	const variable = "EDGEBFT_TEST_ISOLATED"
	if os.Getenv(variable) != "" {
		runShell(t, "mount -t tmpfs tmpfs /run; ip link set lo up; echo 1 >/proc/sys/net/ipv4/ip_forward")
		return true
	}
	unshare := func(args ...string) *exec.Cmd {
		return exec.Command("unshare", append([]string{"--net", "--pid", "--mount-proc", "--kill-child"}, args...)...)
	}
	if out, err := unshare("ip", "link", "add", "type", "veth").CombinedOutput(); err != nil {
		t.Skipf("needs root, iproute2 and util-linux: %v: %s", err, out)
	}
	// The shell is process 1, and reaps the daemons that the test kills.
	cmd := unshare("sh", "-c", `"$@"; exit $?`, "sh", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), variable+"=1", "NO_PROXY=*", "no_proxy=*")
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = os.Stdout, os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Run())
	return false
}

func runShell(t *testing.T, format string, args ...any) {
	out, err := exec.Command("sh", "-ec", fmt.Sprintf(format, args...)).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func newHost(t *testing.T, number int) host {
	runShell(t, `n=%d; ip netns add h$n; ip link add v$n type veth peer name eth0 netns h$n
		ip addr add 10.78.$n.1/24 dev v$n; ip link set v$n up
		ip -n h$n addr add 10.78.$n.2/24 dev eth0; ip -n h$n link set eth0 up; ip -n h$n link set lo up
		ip -n h$n route add default via 10.78.$n.1`, number)
	return host{
		ip:            fmt.Sprintf("10.78.%d.2", number),
		commandPrefix: []string{"nsenter", fmt.Sprint("--net=/run/netns/h", number)},
	}
}

// dropPackets silently discards the packets from one ledger to another until restore is called.
func dropPackets(from, to *ledger) (restore func()) {
	rule := func(verb string) { runShell(from.t, "ip rule %s from %s to %s blackhole", verb, from.ip, to.ip) }
	rule("add")
	return func() { rule("del") }
}

// newFederation starts a hub and two sites with different protocols, each in its own namespace.
func newFederation(t *testing.T) (hub, a, b *ledger) {
	hub = newLedger(t, newHost(t, 0), "rbft", nil).startPortal()
	a = hub.openSite(newLedger(t, newHost(t, 1), "chain", hub).startPortal())
	b = hub.openSite(newLedger(t, newHost(t, 2), "xpaxos", hub).startPortal())
	a.awaitUplink("up")
	b.awaitUplink("up")
	return hub, a, b
}
