// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/base/remotesh"
)

//go:embed script/run.sh
var sessionScript string

const (
	heartbeatInterval = 3 * time.Second
	// A machine cleans up after heartbeatTimeoutSeconds without a heartbeat. The timeout is long, because heartbeats can
	// queue behind the upload of the daemon binary.
	heartbeatTimeoutSeconds = 90
	// closeTimeout is how long a machine may take to stop its replica and to remove the files.
	closeTimeout = 30 * time.Second
)

// session is a running instance of sessionScript on one machine.
type session struct {
	dir string // the session's directory on the machine

	cmd     *exec.Cmd
	stdin   io.WriteCloser
	mu      sync.Mutex  // admits one command at a time
	replies chan string // lines of the script's output
	closing atomic.Bool
	done    chan struct{} // closed when ssh has exited
	err     error         // why ssh exited; nil after an orderly close
}

// newSession starts sessionScript in a new subdirectory of parent. If the session ends without having been closed,
// onLost is called before runCommand returns the error.
func (s *sshClient) newSession(parent string, onLost func(error)) (*session, error) {
	h := &session{
		cmd:     s.scriptCommand(context.Background(), sessionScript, strconv.Itoa(heartbeatTimeoutSeconds), parent),
		replies: make(chan string, 1), done: make(chan struct{}),
	}
	var stderr bytes.Buffer
	out, stdout := io.Pipe()
	// WaitDelay is needed because the shared SSH connection can keep the pipes open after the command has exited.
	h.cmd.Stdout, h.cmd.Stderr, h.cmd.WaitDelay = stdout, &stderr, time.Second
	var err error
	if h.stdin, err = h.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := h.cmd.Start(); err != nil {
		return nil, err
	}
	go h.forwardReplies(out)
	go h.sendHeartbeats(s.trafficMu.RLocker())
	go func() {
		defer close(h.done)
		if h.err = errors.Join(h.cmd.Wait(), stdout.Close()); !h.closing.Load() {
			h.err = errors.New(cmp.Or(errorText(&stderr), "the SSH connection was lost"))
			onLost(h.err)
		}
	}()
	h.dir, err = h.awaitReply()
	return h, err
}

// forwardReplies sends the script's replies to the channel h.replies.
func (h *session) forwardReplies(output io.Reader) {
	out := bufio.NewReader(output)
	remotesh.SkipLogin(out)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if line := lines.Text(); line == "ok" || strings.HasPrefix(line, "no ") || strings.Contains(line, "/edgebft-run.") {
			select {
			case h.replies <- line:
			default:
			}
		}
	}
	_, _ = io.Copy(io.Discard, out)
}

func (h *session) sendHeartbeats(traffic sync.Locker) {
	for {
		select {
		case <-h.done:
			return
		case <-time.After(heartbeatInterval):
			traffic.Lock()
			fmt.Fprintln(h.stdin, "heartbeat") // a failed write ends the session
			traffic.Unlock()
		}
	}
}

func (h *session) awaitReply() (string, error) {
	select {
	case line := <-h.replies:
		return line, nil
	case <-h.done:
		return "", cmp.Or(h.err, errors.New("the remote session was closed"))
	}
}

// runCommand runs one command of the script.
func (h *session) runCommand(command string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	fmt.Fprintln(h.stdin, command)
	line, err := h.awaitReply()
	if reason, failed := strings.CutPrefix(line, "no "); failed {
		return errors.New(strings.TrimSpace(reason))
	}
	return err
}

// hasEnded reports whether the session has ended.
func (h *session) hasEnded() bool {
	select {
	case <-h.done:
		return true
	default:
		return false
	}
}

// close ends the script, which then removes its processes and files. If the connection was lost, the script cleans up
// by itself.
func (h *session) close() error {
	if h.hasEnded() {
		return nil
	}
	h.closing.Store(true)
	late := time.AfterFunc(closeTimeout, func() { _ = h.cmd.Process.Kill() })
	defer late.Stop()
	_ = h.stdin.Close()
	if <-h.done; h.err != nil {
		return fmt.Errorf("%s may not have been removed: %w", h.dir, h.err)
	}
	return nil
}
