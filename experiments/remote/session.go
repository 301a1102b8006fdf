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

	"github.com/edgebft/edgebft/internal/system/remotesh"
)

//go:embed script/run.sh
var runScript string

const (
	heartbeatInterval = 3 * time.Second
	// A machine cleans up after heartbeatSeconds without a heartbeat. Heartbeats can queue behind the daemon's upload.
	heartbeatSeconds = 90
	// closeTimeout is how long a machine may take to stop its replica and to remove the files.
	closeTimeout = 30 * time.Second
)

// session is a running instance of runScript on one machine.
type session struct {
	dir string // the session's directory on the machine

	cmd     *exec.Cmd
	in      io.WriteCloser
	mu      sync.Mutex  // admits one command at a time
	replies chan string // lines of the script's output
	closing atomic.Bool
	done    chan struct{} // closed when ssh has exited
	err     error         // why it exited; nil after an orderly close
}

// newSession starts the script in a new directory below parent. onLost is called if the session ends before close,
// and before do reports that.
func (s *shell) newSession(parent string, onLost func(error)) (*session, error) {
	h := &session{
		cmd:     s.command(context.Background(), runScript, strconv.Itoa(heartbeatSeconds), parent),
		replies: make(chan string, 1), done: make(chan struct{}),
	}
	var stderr bytes.Buffer
	out, stdout := io.Pipe()
	h.cmd.Stdout, h.cmd.Stderr, h.cmd.WaitDelay = stdout, &stderr, time.Second // the shared connection holds the pipes too
	var err error
	if h.in, err = h.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := h.cmd.Start(); err != nil {
		return nil, err
	}
	go h.read(out)
	go h.sendHeartbeats(s.traffic.RLocker())
	go func() {
		defer close(h.done)
		if h.err = errors.Join(h.cmd.Wait(), stdout.Close()); !h.closing.Load() {
			h.err = errors.New(cmp.Or(errorText(&stderr), "the SSH connection was lost"))
			onLost(h.err)
		}
	}()
	h.dir, err = h.reply()
	return h, err
}

// read passes on the script's replies.
func (h *session) read(output io.Reader) {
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
			fmt.Fprintln(h.in, "heartbeat") // a failed write ends the session
			traffic.Unlock()
		}
	}
}

func (h *session) reply() (string, error) {
	select {
	case line := <-h.replies:
		return line, nil
	case <-h.done:
		return "", cmp.Or(h.err, errors.New("the remote session was closed"))
	}
}

// do runs one command of the script.
func (h *session) do(command string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	fmt.Fprintln(h.in, command)
	line, err := h.reply()
	if reason, failed := strings.CutPrefix(line, "no "); failed {
		return errors.New(strings.TrimSpace(reason))
	}
	return err
}

// ended reports whether the session has ended.
func (h *session) ended() bool {
	select {
	case <-h.done:
		return true
	default:
		return false
	}
}

// close ends the script, which removes its processes and files. A lost session does that by itself.
func (h *session) close() error {
	if h.ended() {
		return nil
	}
	h.closing.Store(true)
	late := time.AfterFunc(closeTimeout, func() { _ = h.cmd.Process.Kill() })
	defer late.Stop()
	_ = h.in.Close()
	if <-h.done; h.err != nil {
		return fmt.Errorf("%s may not have been removed: %w", h.dir, h.err)
	}
	return nil
}
