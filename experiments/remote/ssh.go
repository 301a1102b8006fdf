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
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/system/proc"
)

// shell runs scripts on a machine, over one connection that they share.
type shell struct {
	destination string
	config      string // file for ssh -F, "" for that of the user
	control     string // socket of the shared connection
	sudo        bool   // needed to be root
	// keepalive is the interval of SSH keepalives in seconds, 15 by default. The connection ends after
	// keepaliveCount unanswered ones, 3 by default.
	keepalive, keepaliveCount int
	// traffic is held for reading by scripts and heartbeats, and for writing by quietly.
	traffic sync.RWMutex
}

// command returns a call of ssh that runs a script with arguments.
func (s *shell) command(ctx context.Context, script string, args ...string) *exec.Cmd {
	options := []string{
		"-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", fmt.Sprint("ServerAliveInterval=", cmp.Or(s.keepalive, 15)),
		"-o", "ControlMaster=auto", "-o", "ControlPersist=60", "-o", "ControlPath=" + s.control,
	}
	if s.keepaliveCount > 0 {
		options = append(options, "-o", fmt.Sprint("ServerAliveCountMax=", s.keepaliveCount))
	}
	if s.config != "" {
		options = append(options, "-F", s.config)
	}
	command := "sh -c " + quote(script) + " sh"
	for _, a := range args {
		command += " " + quote(a)
	}
	if s.sudo {
		command = "sudo -n " + command
	}
	cmd := exec.CommandContext(ctx, "ssh", append(options, "--", s.destination, command)...)
	proc.Detach(cmd) // Ctrl-C reaches this process only, which knows what to leave behind
	return cmd
}

// run runs a script with arguments and returns what it prints. Errors have what ssh and the script say.
func (s *shell) run(ctx context.Context, script string, in io.Reader, args ...string) (string, error) {
	s.traffic.RLock()
	defer s.traffic.RUnlock()
	var out, said bytes.Buffer
	cmd := s.command(ctx, script, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, &out, &said
	cmd.WaitDelay = 5 * time.Second // after an interruption, the shared connection keeps the pipes open
	err := cmd.Run()
	if text := strings.TrimSpace(said.String()); err != nil && text != "" {
		err = errors.New(text)
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return out.String(), err
}

// close ends the shared connection.
func (s *shell) close() {
	args := []string{"-O", "exit", "-o", "ControlPath=" + s.control}
	if s.config != "" {
		args = append(args, "-F", s.config)
	}
	_ = exec.Command("ssh", append(args, "--", s.destination)...).Run() // without one there is nothing to end
}

// quote makes one word of a text for the shell of the other side, whichever that is.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// checkDestination refuses what ssh would take for an option.
func checkDestination(d string) error {
	if d == "" || strings.HasPrefix(d, "-") || strings.ContainsAny(d, " \t\n") {
		return fmt.Errorf("machine %q is not a valid SSH destination; use a host name, an address or user@host", d)
	}
	return nil
}
