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

	"github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/internal/base/remotesh"
)

// sshClient runs scripts on a machine. All scripts share one SSH connection.
type sshClient struct {
	destination   string
	configFile    string // file for ssh -F; "" uses the user's configuration
	controlSocket string // socket of the shared connection
	needsSudo     bool   // scripts need sudo to run as root
	// keepaliveSeconds is the interval between SSH keepalives, 15 by default. The connection ends after keepaliveCount
	// unanswered keepalives, 3 by default.
	keepaliveSeconds, keepaliveCount int
	// trafficMu is held for reading by scripts and heartbeats, and for writing by withTrafficPaused.
	trafficMu sync.RWMutex
	// loggedIn is set once a script has started.
	loggedIn atomic.Bool
	// viaProxy is set by withLoginTimeout if ssh reaches the machine through a jump host or another proxy.
	viaProxy atomic.Bool
	// firstLoginTimeout is the time.Duration that withLoginTimeout has chosen for the first login, or 0.
	firstLoginTimeout atomic.Int64
}

// sshErrorExitCode is the exit code of ssh for its own errors.
const sshErrorExitCode = 255

// nonInteractiveSSHOptions override the settings that are meant for interactive logins. Older clients lack some of
// them.
var nonInteractiveSSHOptions = []string{
	"IgnoreUnknown=*", "BatchMode=yes", "RemoteCommand=none", "ClearAllForwardings=yes", "ForwardX11=no",
	"PermitLocalCommand=no", "SessionType=default", "StdinNull=no", "ForkAfterAuthentication=no", "LogLevel=INFO",
	"VisualHostKey=no", "ControlMaster=auto", "ControlPersist=60",
}

// sshCommand returns an ssh command for the machine. Cancelling ctx also ends a ProxyCommand or the login to a jump
// host.
func (s *sshClient) sshCommand(ctx context.Context, options []string, command ...string) *exec.Cmd {
	if s.configFile != "" {
		options = append(options, "-F", s.configFile)
	}
	cmd := exec.CommandContext(ctx, "ssh", slices.Concat(options, []string{"--", s.destination}, command)...)
	proc.Detach(cmd) // Ctrl-C reaches only this process, which then cleans up
	cmd.Cancel = func() error { return proc.KillDetached(cmd) }
	return cmd
}

// scriptCommand returns an ssh command that runs a script with arguments.
func (s *sshClient) scriptCommand(ctx context.Context, script string, args ...string) *exec.Cmd {
	options := []string{
		"-T", "-o", fmt.Sprint("ServerAliveInterval=", cmp.Or(s.keepaliveSeconds, 15)),
		"-o", "ControlPath=" + cmp.Or(s.controlSocket, "none"),
		"-o", fmt.Sprint("ConnectTimeout=", int(s.connectTimeout().Seconds())),
	}
	for _, option := range nonInteractiveSSHOptions {
		options = append(options, "-o", option)
	}
	if s.keepaliveCount > 0 {
		options = append(options, "-o", fmt.Sprint("ServerAliveCountMax=", s.keepaliveCount))
	}
	return s.sshCommand(ctx, options, remotesh.Command(script, s.needsSudo, args...))
}

// run runs a script with arguments and returns its output. An error contains the error output of ssh or the script.
func (s *sshClient) run(ctx context.Context, script string, in io.Reader, args ...string) (string, error) {
	s.trafficMu.RLock()
	defer s.trafficMu.RUnlock()
	release, err := s.awaitLoginSlot(ctx)
	if err != nil {
		return "", err
	}
	defer release()
	var stderr bytes.Buffer
	stdout := remotesh.Buffer{Started: &s.loggedIn}
	cmd := s.scriptCommand(ctx, script, args...)
	cmd.Stdin, cmd.Stderr, cmd.WaitDelay = in, &stderr, 5*time.Second
	cmd.Stdout = io.MultiWriter(&stdout, notifyingWriter(release)) // every script begins by printing a marker
	// After a cancellation, the shared connection keeps the pipes open, so Run returns only after WaitDelay.
	done, kill := make(chan error, 2), cmd.Cancel
	cmd.Cancel = func() error {
		defer func() { done <- ctx.Err() }()
		return kill()
	}
	go func() { done <- cmd.Run() }()
	err = <-done
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	if cmd.ProcessState.ExitCode() == sshErrorExitCode && !s.loggedIn.Load() {
		_ = kill() // ssh leaves its proxy running after a timeout
	}
	if text := errorText(&stderr); err != nil && text != "" {
		err = errors.New(text)
	}
	return stdout.String(), err
}

// errorText returns the text of stderr, without SSH banners and without the messages of login scripts.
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
