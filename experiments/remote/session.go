// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"bufio"
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"time"
)

//go:embed script/run.sh
var runScript string

// hand runs replicas of experiments on a machine: a script there that does what it is told, and that removes what it made when its
// input ends, because this process closed it, was killed, or lost the connection.
type hand struct {
	dir string // its directory there

	mu   sync.Mutex
	cmd  *exec.Cmd
	in   io.WriteCloser
	out  *bufio.Reader
	said bytes.Buffer // by ssh and the shell; read when they have ended
	lost error
}

// newHand starts the script.
func (s *shell) newHand() (*hand, error) {
	h := &hand{cmd: s.command(context.Background(), runScript)}
	h.cmd.Stderr = &h.said
	var err error
	if h.in, err = h.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := h.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	h.out = bufio.NewReader(out)
	if err := h.cmd.Start(); err != nil {
		return nil, err
	}
	line, err := h.out.ReadString('\n')
	if err != nil {
		return nil, h.lose(err)
	}
	h.dir = strings.TrimSpace(line)
	return h, nil
}

// do tells the script one thing and returns why it could not be done.
func (h *hand) do(what string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lost != nil {
		return h.lost
	}
	_, err := fmt.Fprintln(h.in, what)
	line := ""
	if err == nil {
		line, err = h.out.ReadString('\n')
	}
	if err != nil {
		return h.lose(err)
	}
	if why, no := strings.CutPrefix(strings.TrimSpace(line), "no "); no {
		return errors.New(why)
	}
	return nil
}

// lose notes that the connection is gone.
func (h *hand) lose(err error) error {
	_ = h.in.Close()
	_ = h.cmd.Wait() // what it said counts
	if text := strings.TrimSpace(h.said.String()); text != "" {
		err = errors.New(text)
	}
	h.lost = fmt.Errorf("the connection was lost, which stops the remote replica: %w", err)
	return h.lost
}

// gone reports whether the connection was lost.
func (h *hand) gone() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lost != nil
}

// closeTimeout is how long a machine may take to end its replica and to remove the files.
const closeTimeout = 30 * time.Second

// close ends the script, which removes everything that it made.
func (h *hand) close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.lost != nil {
		return nil // it has ended by itself, as far as it can be known here
	}
	h.lost = errors.New("the remote session was closed")
	late := time.AfterFunc(closeTimeout, func() { _ = h.cmd.Process.Kill() })
	defer late.Stop()
	if err := errors.Join(h.in.Close(), h.cmd.Wait()); err != nil {
		return fmt.Errorf("%s may not have been removed: %w", h.dir, err)
	}
	return nil
}
