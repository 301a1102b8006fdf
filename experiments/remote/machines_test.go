// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/netns"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// TestMain lets the test binary act as the daemon on the test machines.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == node.DaemonName {
		os.Exit(node.Daemon(os.Args[1:]))
	}
	if os.Args[0] == portalProgram || os.Args[0] == gatewayProgram { // a stand-in that runs until it is stopped
		stopped, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		<-stopped.Done()
		cancel()
		return
	}
	testenv.Main(m)
}

// fakeSystemctl is a stand-in for systemd, which cannot run once per test machine. It does not restart failed units.
const fakeSystemctl = `#!/bin/sh
for unit; do :; done
pid=/run/$unit.pid
running() { [ -f $pid ] && kill -0 "$(cat $pid)" 2>/dev/null; }
stop() { if running; then kill "$(cat $pid)"; while running; do sleep 0.05; done; fi; }
case $1 in
--version) echo "systemd 0 (test)" ;;
daemon-reload | enable) ;;
is-active) running ;;
disable) stop ;;
reload) kill -HUP "$(cat $pid)" ;;
restart)
	echo "$(date +%s)" >>/run/restarts
	stop
	setsid $(sed -n 's/ $FLAGS//; s/^ExecStart=//p' /etc/systemd/system/$unit.service) </dev/null >>/run/$unit.log 2>&1 &
	echo $! >$pid
	;;
*) echo "systemctl $*: not here" >&2; exit 1 ;;
esac
`

// testMachine is a namespace with a network interface, private installation directories and an sshd.
type testMachine struct {
	name, address string
	pid           string
}

// runDirectly runs a command on the machine, without ssh.
func (m *testMachine) runDirectly(t testing.TB, command string) string {
	out, err := exec.Command("nsenter", "-t", m.pid, "-m", "-n", "sh", "-c", command).CombinedOutput()
	require.NoError(t, err, "%s: %s: %s", m.name, command, out)
	return strings.TrimSpace(string(out))
}

var isolateNetwork = netns.Isolate

// startMachines creates machines that can reach only this process and each other. It also returns their configuration
// file for ssh -F.
func startMachines(t *testing.T, n int) (list []*testMachine, config string) {
	dir := t.TempDir()
	key, host := filepath.Join(dir, "key"), filepath.Join(dir, "host")
	for _, k := range []string{key, host} {
		out, err := exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", k).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	start := func(name, setup string) *testMachine {
		cmd := exec.Command("unshare", "-m", "-n", "sh", "-c", "set -e\n"+setup+"\necho ready\nexec sleep 600")
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		cmd.Stderr = os.Stderr
		require.NoError(t, cmd.Start())
		m := &testMachine{name: name, pid: fmt.Sprint(cmd.Process.Pid)}
		t.Cleanup(func() {
			m.runDirectly(t, `kill -9 $(cat /run/edgebft*.pid 2>/dev/null) 2>/dev/null || true`)
			_ = cmd.Process.Kill()
			_ = cmd.Wait() // it was killed
		})
		b := make([]byte, 6)
		_, err = out.Read(b)
		require.NoError(t, err, "%s did not start", name)
		return m
	}
	run := func(command string) {
		out, err := exec.Command("sh", "-ec", command).CombinedOutput()
		require.NoError(t, err, "%s: %s", command, out)
	}
	run("ip link set lo up; ip link add lan type bridge; ip addr add 10.77.0.1/24 dev lan; ip link set lan up")
	var text strings.Builder
	known, err := os.ReadFile(host + ".pub")
	require.NoError(t, err)
	var hosts strings.Builder
	for i := range n {
		// A private home directory keeps commands from reading the real user's shell startup files.
		m := start(fmt.Sprintf("m%d", i), `ip link set lo up
for d in /root /run /var/tmp /var/lib /usr/local/bin /usr/local/lib /etc/systemd/system; do mount -t tmpfs tmpfs $d; done
mkdir -p /run/sshd
cat >/usr/local/bin/systemctl <<'END'
`+fakeSystemctl+`END
chmod 755 /usr/local/bin/systemctl`)
		m.address = fmt.Sprintf("10.77.0.%d", 11+i)
		run(fmt.Sprintf("ip link add p%d type veth peer name eth0 netns %s; ip link set p%d master lan up", i, m.pid, i))
		m.runDirectly(t, "ip addr add "+m.address+"/24 dev eth0; ip link set eth0 up")
		server := filepath.Join(dir, m.name)
		require.NoError(t, os.WriteFile(server, []byte("HostKey "+host+"\nAuthorizedKeysFile "+key+".pub\nStrictModes no\nUsePAM no\nPermitRootLogin yes\nSetEnv PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\n"), 0o600))
		fmt.Fprintf(&text, "Host %s %s\n  HostName %[2]s\n  HostKeyAlias %s\n  ProxyCommand nsenter -t %s -m -n /usr/sbin/sshd -i -f %s\n", m.name, m.address, m.name, m.pid, server)
		fmt.Fprintf(&hosts, "%s %s", m.name, known)
		list = append(list, m)
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "known"), []byte(hosts.String()), 0o600))
	fmt.Fprintf(&text, "Host *\n  User root\n  IdentityFile %s\n  IdentitiesOnly yes\n  UserKnownHostsFile %s\n", key, filepath.Join(dir, "known"))
	config = filepath.Join(dir, "config")
	require.NoError(t, os.WriteFile(config, []byte(text.String()), 0o600))
	return list, config
}

// countServiceStarts returns the number of service starts on the machine.
func (m *testMachine) countServiceStarts(t testing.TB) string {
	return m.runDirectly(t, "cat /run/restarts 2>/dev/null | wc -l")
}

const waitTimeout = 2 * time.Minute

// listInstalled lists the files and running services that deployments have left on the machine.
func (m *testMachine) listInstalled(t testing.TB) string {
	return m.runDirectly(t, `find /var/lib /usr/local/bin /usr/local/lib /etc/systemd/system ! -type d ! -name systemctl
for unit in edgebft edgebft-portal edgebft-gateway edgebft-follower; do if /usr/local/bin/systemctl is-active $unit; then echo $unit; fi; done`)
}
