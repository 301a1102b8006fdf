// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/system/proc"
	"github.com/edgebft/edgebft/internal/system/remotesh"
)

// shell runs scripts on a machine, over one connection that they share.
type shell struct {
	destination string
	config      string // file for ssh -F; "" uses the user's configuration
	control     string // socket of the shared connection
	sudo        bool   // scripts need sudo to run as root
	// keepalive is the interval of SSH keepalives in seconds, 15 by default. The connection ends after
	// keepaliveCount unanswered ones, 3 by default.
	keepalive, keepaliveCount int
	// traffic is held for reading by scripts and heartbeats, and for writing by withTrafficPaused.
	traffic sync.RWMutex
	// loggedIn is set once a script has started.
	loggedIn atomic.Bool
	// firstTimeout is the time.Duration that withLoginTimeout has chosen for the first login, or 0.
	firstTimeout atomic.Int64
}

// sshFailed is the exit code of ssh for its own errors.
const sshFailed = 255

// batchOptions override the settings that are meant for interactive logins. Older clients lack some of them.
var batchOptions = []string{
	"IgnoreUnknown=*", "BatchMode=yes", "RemoteCommand=none", "ClearAllForwardings=yes", "ForwardX11=no",
	"PermitLocalCommand=no", "SessionType=default", "StdinNull=no", "ForkAfterAuthentication=no", "LogLevel=INFO",
	"VisualHostKey=no", "ControlMaster=auto", "ControlPersist=60",
}

// ssh returns a call of ssh for the machine. Cancelling it also ends a ProxyCommand or the login to a jump host.
func (s *shell) ssh(ctx context.Context, options []string, command ...string) *exec.Cmd {
	if s.config != "" {
		options = append(options, "-F", s.config)
	}
	cmd := exec.CommandContext(ctx, "ssh", slices.Concat(options, []string{"--", s.destination}, command)...)
	proc.Detach(cmd) // Ctrl-C reaches only this process, which then cleans up
	cmd.Cancel = func() error { return proc.KillDetached(cmd) }
	return cmd
}

// command returns a call of ssh that runs a script with arguments.
func (s *shell) command(ctx context.Context, script string, args ...string) *exec.Cmd {
	options := []string{
		"-T", "-o", fmt.Sprint("ServerAliveInterval=", cmp.Or(s.keepalive, 15)),
		"-o", "ControlPath=" + cmp.Or(s.control, "none"),
		"-o", fmt.Sprint("ConnectTimeout=", int(s.connectTimeout().Seconds())),
	}
	for _, option := range batchOptions {
		options = append(options, "-o", option)
	}
	if s.keepaliveCount > 0 {
		options = append(options, "-o", fmt.Sprint("ServerAliveCountMax=", s.keepaliveCount))
	}
	return s.ssh(ctx, options, remotesh.Command(script, s.sudo, args...))
}

// run runs a script with arguments and returns its output. An error contains the error output of ssh or the script.
func (s *shell) run(ctx context.Context, script string, in io.Reader, args ...string) (string, error) {
	s.traffic.RLock()
	defer s.traffic.RUnlock()
	var stderr bytes.Buffer
	stdout := remotesh.Buffer{Started: &s.loggedIn}
	cmd := s.command(ctx, script, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = in, &stdout, &stderr, 5*time.Second
	// After a cancellation, the shared connection keeps the pipes open, so Run returns only after WaitDelay.
	done, kill := make(chan error, 2), cmd.Cancel
	cmd.Cancel = func() error {
		defer func() { done <- ctx.Err() }()
		return kill()
	}
	go func() { done <- cmd.Run() }()
	err := <-done
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	if cmd.ProcessState.ExitCode() == sshFailed && !s.loggedIn.Load() {
		_ = kill() // ssh leaves its proxy running after a timeout
	}
	if text := errorText(&stderr); err != nil && text != "" {
		err = errors.New(text)
	}
	return stdout.String(), err
}

// errorText returns an error output without banners and the messages of login scripts.
func errorText(stderr *bytes.Buffer) string {
	return strings.TrimSpace(remotesh.Output(stderr.String()))
}

// checkDestination rejects invalid destinations, including any that ssh would parse as an option.
func checkDestination(d string) error {
	if d == "" || strings.HasPrefix(d, "-") || strings.ContainsAny(d, " \t\n") {
		return fmt.Errorf("machine %q is not a valid SSH destination; use a host name, an address or user@host", d)
	}
	return nil
}
