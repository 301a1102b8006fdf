// SPDX-License-Identifier: Apache-2.0

package netns

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Isolate reruns a test in a child process with an empty network namespace and private mounts, and reports whether the
// caller is that child. It skips the test if this system cannot run sshd in namespaces.
func Isolate(t *testing.T) bool {
	const variable = "EDGEBFT_TEST_APART"
	if os.Getenv(variable) != "" {
		return true
	}
	testenv.Needs(t, "sshd and network namespaces")
	if os.Geteuid() != 0 {
		t.Skip("emulating hosts with namespaces requires root")
	}
	for _, tool := range []string{"/usr/sbin/sshd", "ssh", "ssh-keygen", "ip", "unshare", "nsenter"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("emulated hosts need %s: install openssh-server, openssh-client, iproute2 and util-linux", tool)
		}
	}
	try := "mount -t tmpfs tmpfs /run; ip link add lan type bridge; ip link add p0 type veth peer name eth0"
	if out, err := exec.Command("unshare", "-m", "-n", "sh", "-ec", try).CombinedOutput(); err != nil {
		t.Skipf("emulated hosts need network namespaces, which are unavailable: %v: %s", err, out)
	}
	self, err := os.Executable()
	require.NoError(t, err)
	_, subtests, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	pattern := "^" + t.Name() + "$/(" + strings.ReplaceAll(subtests, "/", ")/(") + ")"
	cmd := exec.Command("unshare", "-n", "-m", self, "-test.run="+pattern, "-test.v",
		fmt.Sprint("-test.short=", testing.Short()))
	cmd.Env = append(os.Environ(), variable+"=1")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Run())
	return false
}
