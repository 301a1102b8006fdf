// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// sensor runs python/sensor.py with one reading a second. The ledger numbers a device's readings consecutively, so a
// lost reading shows as a repeated number.
type sensor struct {
	name string
	stop func()

	mu            sync.Mutex
	sequence      int // of the last acknowledged reading
	ackCount      int
	longestWait   time.Duration
	restoredFloor int // if positive, the sequence may go back once, but must stay above this number
	hasExited     bool
}

// start runs the program. After a restart it reads its sequence number from the ledger, which must continue.
func (s *sensor) start(t *testing.T, keyFile, portals, certificateFile string) {
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, "python3", "-B", "../../python/sensor.py", keyFile, portals)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "SSL_CERT_FILE=" + certificateFile}
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	stopping, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		lines, period := bufio.NewScanner(stdout), time.NewTicker(time.Second)
		defer period.Stop()
		for {
			began := time.Now()
			fmt.Fprintln(stdin, 230)
			if !lines.Scan() {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.hasExited = true
				return
			}
			s.acknowledge(t, lines.Text(), time.Since(began))
			select {
			case <-stopping:
				return
			case <-period.C:
			}
		}
	}()
	s.stop = func() { // waits for the reading in progress
		close(stopping)
		<-done
		cancel()
	}
	t.Cleanup(func() {
		cancel()
		<-done
		_ = cmd.Wait() // it was killed
	})
}

func (s *sensor) acknowledge(t *testing.T, line string, wait time.Duration) {
	var sequence int
	_, err := fmt.Sscanf(line, "reading %d: 230 W", &sequence)
	assert.NoError(t, err, line)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.restoredFloor > 0 && s.restoredFloor < sequence && sequence <= s.sequence {
		t.Logf("%s: the restore lost %d readings", s.name, s.sequence+1-sequence)
		s.restoredFloor = 0
	} else {
		assert.Equal(t, s.sequence+1, sequence, "%s lost or repeated a reading", s.name)
	}
	s.sequence, s.longestWait = sequence, max(s.longestWait, wait)
	s.ackCount++
}

// progress returns the number of acknowledged readings, and the sequence number of the last.
func (s *sensor) progress(t *testing.T) (count, sequence int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	require.False(t, s.hasExited, "%s has exited", s.name)
	return s.ackCount, s.sequence
}

// takeLongestWait returns the longest time until an acknowledgement since the last call.
func (s *sensor) takeLongestWait() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := s.longestWait
	s.longestWait = 0
	return wait
}

// allowLossAfter permits one loss of the readings after the given sequence number. 0 ends the permission.
func (s *sensor) allowLossAfter(sequence int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.restoredFloor = sequence
}
