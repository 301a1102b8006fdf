// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// board is an emulated single-board computer. It has the user account "pi" and no root login.
type board struct {
	name, shell, locale     string
	bridge, address, router string
	sshDestination          string // the controller's name for the board
	setupScript             string // runs as root after each boot
	hasCard                 bool   // /var/lib is a file system of its own; see insertCard

	diskDir     string
	initProcess *exec.Cmd
}

func mustOutput(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", cmd, out)
	return strings.TrimSpace(string(out))
}

// runOnRouter runs a script in the test's own network namespace, which connects the boards.
func runOnRouter(t testing.TB, script string) string {
	t.Helper()
	return mustOutput(t, exec.Command("sh", "-ec", script))
}

// flash gives the board a blank disk, which has a new host key.
func (b *board) flash(t *testing.T, publicKey string) {
	disk, err := os.MkdirTemp("/var/tmp", "edgebft-board") // TMPDIR may be a RAM disk, which calibrate refuses
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(disk)) })
	mustOutput(t, exec.Command("sh", "testdata/flash.sh", disk, b.name, b.shell, b.locale, publicKey))
	b.diskDir = disk
	if b.hasCard {
		b.insertCard(t)
	}
}

// boot returns when the board accepts logins.
func (b *board) boot(t *testing.T) {
	b.initProcess = exec.Command("unshare", "--mount", "--cgroup", "--uts", "--ipc", "sh", "testdata/boot.sh", b.diskDir)
	b.initProcess.Stderr = os.Stderr
	b.initProcess.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL,
		UseCgroupFD: true, CgroupFD: int(newCgroup(t).Fd()),
	}
	connected, err := b.initProcess.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, b.initProcess.Start())
	t.Cleanup(b.powerOff)
	runOnRouter(t, fmt.Sprintf(`ip link add %[1]s type veth peer name eth0 address 02:00:00:%[6]s netns %[2]d
		ip link set %[1]s master %[3]s up
		nsenter -t %[2]d -n sh -ec 'ip link set eth0 up; ip addr add %[4]s/24 dev eth0; ip route add default via %[5]s
			tc qdisc add dev eth0 root tbf rate 200mbit burst 128k latency 50ms'`,
		b.name, b.initProcess.Process.Pid, b.bridge, b.address, b.router, strings.ReplaceAll(fmt.Sprintf("% x", b.name), " ", ":")))
	fmt.Fprintln(connected)
	testenv.Eventually(t, b.name+" has left this machine's root directory", func() bool {
		program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", b.initProcess.Process.Pid))
		require.NoError(t, err, "%s did not boot", b.name)
		return filepath.Base(program) == "systemd"
	})
	testenv.Eventually(t, b.name+" has booted", func() bool {
		return b.command("0", "systemctl is-active ssh; getent ahostsv4 "+b.name+".local").Run() == nil
	})
	b.runAsRoot(t, b.setupScript)
}

// powerOff kills process 1, and with it all processes of the board.
func (b *board) powerOff() {
	_ = exec.Command("ip", "link", "delete", b.name).Run() // all three calls fail if the board is already off
	_ = b.initProcess.Process.Kill()
	_ = b.initProcess.Wait()
}

// command returns a command that runs a script on the board's console, as the user with the given ID.
func (b *board) command(id, script string) *exec.Cmd {
	cmd := exec.Command("nsenter", "-t", strconv.Itoa(b.initProcess.Process.Pid), "-a", "-S", id, "-G", id, "sh", "-ec",
		script)
	cmd.Env = []string{"PATH=/opt:/usr/local/bin:/usr/sbin:/usr/bin"}
	return cmd
}

func (b *board) runAsRoot(t testing.TB, script string) string {
	t.Helper()
	return mustOutput(t, b.command("0", script))
}

// userCommand returns a command that runs a script as the user "pi" in that user's home directory. Programs use the
// same name resolver as static binaries do.
func (b *board) userCommand(script string) *exec.Cmd {
	cmd := b.command("1000", "cd; "+script)
	cmd.Env = append(cmd.Env, "HOME=/home/pi", "LANG="+b.locale, "GODEBUG=netdns=go")
	return cmd
}

// newCgroup creates a child of this process's cgroup, for one systemd to manage.
func newCgroup(t *testing.T) *os.File {
	parent := runOnRouter(t, `echo "$(findmnt -fnt cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)"`)
	if _, err := os.Stat(parent + "/cgroup.controllers"); err != nil {
		t.Skipf("systemd needs cgroup v2: %v", err)
	}
	dir, err := os.MkdirTemp(parent, "edgebft-board")
	if err != nil {
		t.Skipf("systemd needs a writable cgroup: %v", err)
	}
	f, err := os.Open(dir)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, f.Close())
		mustOutput(t, exec.Command("find", dir, "-type", "d", "-delete"))
	})
	return f
}
