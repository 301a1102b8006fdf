// SPDX-License-Identifier: Apache-2.0

package frontend

import (
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/proc"
)

const loginTimeout = 6 * time.Second

// tunnel connects to the loopback interface of another machine, with one "ssh -W" for each connection.
type tunnel struct {
	destination, configFile string

	mu       sync.Mutex
	isClosed bool
	// Each of these functions ends one ssh process, and returns its error output.
	closers []func() string
}

func (t *tunnel) dial(_ context.Context, _, address string) (net.Conn, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isClosed {
		return nil, net.ErrClosed
	}
	args := []string{"-W", address}
	for _, option := range []string{
		"IgnoreUnknown=*", "BatchMode=yes", "RemoteCommand=none", "PermitLocalCommand=no", "StdinNull=no",
		"ForkAfterAuthentication=no", "ControlPath=none", "LogLevel=INFO",
		fmt.Sprint("ConnectTimeout=", loginTimeout.Seconds()),
	} {
		args = append(args, "-o", option)
	}
	if t.configFile != "" {
		args = append(args, "-F", t.configFile)
	}
	local, remote := net.Pipe()
	var stderr strings.Builder
	cmd := exec.Command("ssh", append(args, "--", t.destination)...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = remote, &stderr, time.Second
	stdin, err := cmd.StdinPipe() // with cmd.Stdin, Wait would block until the next request
	if err != nil {
		return nil, err
	}
	proc.Detach(cmd) // so that a ProxyCommand can be ended too
	if err := cmd.Start(); err != nil {
		t.closers = append(t.closers, err.Error)
		return nil, err
	}
	go func() { _, _ = io.Copy(stdin, remote) }()
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // stderr has the reason
		close(exited)
		_ = remote.Close()
	}()
	t.closers = append(t.closers, func() string {
		_ = local.Close()
		select {
		case <-exited:
		default:
			_ = proc.KillDetached(cmd)
			<-exited
		}
		if cmd.ProcessState.ExitCode() <= 0 { // ssh was killed or succeeded, so its output is only a banner
			return ""
		}
		return stderr.String()
	})
	return local, nil
}

// close ends all ssh processes, and returns the output of those that had failed.
func (t *tunnel) close() (output string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isClosed = true
	for _, end := range t.closers {
		output += end()
	}
	return output
}

// unreachablePattern matches the errors of ssh for a machine that is off, and for a port on which nothing listens.
var unreachablePattern = regexp.MustCompile(`connect to host \S+ port|open failed: connect failed|timed out`)

func stateAfterSSHError(output string) State {
	if unreachablePattern.MatchString(output) {
		return Down
	}
	return Unchecked
}
