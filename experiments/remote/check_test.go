// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func prependToFile(t *testing.T, file, text string) {
	require.NoError(t, os.WriteFile(file, append([]byte(text), mustReadFile(t, file)...), 0o600))
}

// restrictToBusyBox leaves only BusyBox and systemctl in the PATH of logins, and adds a noisy login script.
func (m *testMachine) restrictToBusyBox(t *testing.T, config string) {
	m.runDirectly(t, `mkdir /run/bin; busybox --install -s /run/bin; echo 'umask 077; printf welcome' >/root/.bashrc`)
	prependToFile(t, filepath.Join(filepath.Dir(config), m.name), "SetEnv PATH=/usr/local/bin:/run/bin\n")
}

func TestCommandsWorkWithBusyBoxAndInteractiveSSHOptions(t *testing.T) {
	if _, err := exec.LookPath("busybox"); err != nil {
		t.Skip("needs busybox")
	}
	t.Parallel()
	if !isolateNetwork(t) {
		return
	}
	machines, config := startMachines(t, 2)
	prependToFile(t, config, "RemoteCommand tmux\nRequestTTY force\nLocalForward 8080 localhost:80\n"+
		"ExitOnForwardFailure yes\nStdinNull yes\nSessionType none\nForkAfterAuthentication yes\n")
	machines[0].restrictToBusyBox(t, config)
	_, o, ship := newRemoteCluster(t, machines, config, "n=2", "f=0")

	machines[0].runDirectly(t, "mount -o remount,noexec /var/tmp; ip route add unreachable "+machines[1].address)
	machines[1].runDirectly(t, "mount -o remount,ro /etc/systemd/system; mount -o remount,noexec /usr/local/bin")
	_, err := ship(o)
	require.ErrorContains(t, err, "m0: the machine cannot reach 10.77.0.12:7000 No route to host")
	require.ErrorContains(t, err, "m1: /usr/local/bin does not allow programs")
	require.ErrorContains(t, err, "m1: /etc/systemd/system is not writable")
	machines[0].runDirectly(t, "ip route del unreachable "+machines[1].address)
	machines[1].runDirectly(t, "mount -o remount,rw /etc/systemd/system; mount -o remount,exec /usr/local/bin")
	require.Empty(t, machines[0].listInstalled(t)+machines[1].listInstalled(t))

	_, err = ship(o)
	require.NoError(t, err)

	b, err := OpenBench(t.Context(), nil, 1, o)
	require.NoError(t, err)
	dir := b.sessions[0].dir
	require.NotContains(t, dir, "/var/tmp")
	machines[0].runDirectly(t, dir+"/edgebftd --version")
	require.NoError(t, b.Close())
	machines[0].runDirectly(t, "test ! -e "+dir)
}

func TestCheckReportsAllProblemsAndLeavesNothing(t *testing.T) {
	t.Parallel()
	if !isolateNetwork(t) {
		return
	}
	machines, config := startMachines(t, 4)
	_, o, _ := newRemoteCluster(t, machines, config, "f=1")
	sockets, err := os.MkdirTemp("", "")
	require.NoError(t, err)
	require.NoError(t, os.Setenv("XDG_RUNTIME_DIR", sockets)) // the process runs only this test
	// The packets of m0 to m1 are lost, the controller has no route to m1, the login to m2 hangs, and m3 refuses it.
	machines[0].runDirectly(t, "ip neigh add 10.77.0.12 lladdr 02:00:00:00:00:01 dev eth0")
	require.NoError(t, exec.Command("ip", "route", "add", "unreachable", "10.77.0.12").Run())
	prependToFile(t, config, "Host m2\n"+
		fmt.Sprintf("ProxyCommand sh -c 'sleep 100; : %s'\nHost m3\nUser absent\n", sockets))

	_, err = OpenBench(t.Context(), nil, 4, o)
	require.ErrorContains(t, err, "m0: the machine cannot reach 10.77.0.12:7100 no answer; check")
	require.Regexp(t, "m1: this computer cannot reach 10.77.0.12:7100.*jump host", err)
	require.Regexp(t, "m2: ssh: the machine did not answer.*Check the address", err)
	require.Regexp(t, "m3: ssh: .*ssh-copy-id m3", err)
	require.Empty(t, machines[0].runDirectly(t, "ls -A /var/tmp"))
	require.NoError(t, os.Remove(sockets))
	testenv.Eventually(t, "ssh and its proxy have exited", func() bool {
		files, _ := filepath.Glob("/proc/*/cmdline")
		for _, file := range files {
			if line, _ := os.ReadFile(file); strings.Contains(string(line), sockets) {
				return false
			}
		}
		return true
	})
}

func TestScratchPrefersAUsableLocalDisk(t *testing.T) {
	var f Found
	add := func(line string) []string {
		f.directories = append(f.directories, parseDirectory(line))
		return f.chooseScratchDir()
	}
	require.Regexp(t, "/var/tmp does not allow programs.*noexec", add("noexec 999999 ef53 /var/tmp"))
	require.Regexp(t, "noexec.*/a is not writable", add("read-only 999999 ef53 /a"))
	require.Regexp(t, "/b has 1 MB free", add("ok 1024 ef53 /b"))
	for _, line := range []string{"ok 999999 6969 /nfs", "ok 999999 1021994 /tmp", "ok 999999 58465342 /my disk"} {
		require.Empty(t, add(line))
		require.Equal(t, parseDirectory(line), f.scratchDir)
	}
	require.Contains(t, f.scratchDirWarning(), "using /my disk (xfs), because /var/tmp")
	_, fileSystem := (&Bench{machines: []*machine{{Machine: Machine{Found: &f}}}, usedMachineCount: 1}).About()
	require.EqualValues(t, 0x58465342, fileSystem)
}

func TestSocketDirSkipsUnsuitableParents(t *testing.T) {
	long := filepath.Join(t.TempDir(), strings.Repeat("x", 64))
	require.NoError(t, os.Mkdir(long, 0o700))
	require.Empty(t, makeSocketDir("", os.DevNull, long))
	require.NoError(t, os.Remove(makeSocketDir(os.DevNull, "/tmp")))
}

func TestDialFailuresIgnoreClosedPortsAndUnresolvedMDNSNames(t *testing.T) {
	require.Equal(t, []string{"b:1 no answer", "d.local:1 No route to host", "e:1 unknown host"}, parseDialFailures(`
a 1 1 a: connect: Connection refused
b 1 143 Terminated
c.local 1 1 nc: bad address 'c.local'
d.local 1 1 d.local: connect: No route to host
e 1 1 nc: bad address 'e'`))
}

func TestServiceMustReachOneMember(t *testing.T) {
	mockSSH(t, `echo "a 1 124 "; echo "b 1 124 "`)
	m := &machine{Machine: Machine{Found: new(Found)}, memberAddresses: []string{"a:1", "b:1", "c:1"}}
	c := newServiceCheck([]*machine{m}, nil, nil)
	c.testRoutesAmong(t.Context(), c.machines)
	require.NoError(t, c.problemsError())
	m.memberAddresses = m.memberAddresses[:2]
	c.testRoutesAmong(t.Context(), c.machines)
	require.ErrorContains(t, c.problemsError(), "cannot reach any member: a:1 no answer, b:1 no answer")
}
