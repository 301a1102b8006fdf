// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// A request is identified by its client and timestamp. Replicas treat a second request with the same pair as a
// duplicate and reply with the first result. If a request's timestamp is older than all of the client's stored
// timestamps, replicas treat it as already executed, and do not reply at all. Each incarnation of a client must
// therefore use higher timestamps than all earlier incarnations.

// An incarnation derived from the clock consists of the number of quarter seconds since 2024 (Incarnation) and the
// microsecond within that quarter second (Offset). Each microsecond spans offsetsPerMicrosecond timestamps, more than a
// client can use in that time. Processes that start in the same microsecond pick a random position in that span.
const (
	incarnationUnit       = 250 * time.Millisecond
	offsetsPerMicrosecond = 1 << 12
	// maxClockIncarnation is the highest incarnation derived from the clock, reached in 2057. Higher numbers are
	// reserved, so that the stored counter can still increase even if it was once set from a clock that was decades
	// ahead.
	maxClockIncarnation = math.MaxUint32 - 1<<24
)

// incarnationAt returns the incarnation of clients that start at the given time.
func incarnationAt(at time.Time) protocols.Boot {
	since := max(at.Sub(time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)), 0) // machines without a clock battery boot in 1970
	return protocols.Boot{
		Kind: protocols.Fresh, Incarnation: uint32(min(since/incarnationUnit, maxClockIncarnation)),
		Offset: uint32(since%incarnationUnit/time.Microsecond)*offsetsPerMicrosecond + rand.Uint32N(offsetsPerMicrosecond),
	}
}

// beginStoredIncarnation starts and stores a new incarnation of the clients in dir. Its number is higher than those of
// all earlier incarnations stored there, regardless of the clock. No other process can start an incarnation until the
// returned lock is closed.
func beginStoredIncarnation(dir string, now time.Time) (boot protocols.Boot, lock *os.File, err error) {
	boot = incarnationAt(now)
	if lock, err = disk.Lock(filepath.Join(dir, lockFile)); errors.Is(err, disk.ErrLocked) {
		return boot, nil, fmt.Errorf("the clients of %s are in use by another process (%w); wait until it has exited, or give this process its own identity", dir, err)
	} else if err != nil {
		return boot, nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, lock.Close())
			lock = nil
		}
	}()
	path := filepath.Join(dir, incarnationFile)
	data, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return boot, lock, err
	default:
		last, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 32)
		if err != nil || last == math.MaxUint32 {
			return boot, lock, fmt.Errorf("%s contains %q, which is not a valid incarnation number; remove the file", path, data)
		}
		boot.Incarnation = max(boot.Incarnation, uint32(last)+1)
	}
	return boot, lock, wal.ReplaceFile(path, strconv.FormatUint(uint64(boot.Incarnation), 10)+"\n")
}

// Lived reports whether dir records an earlier incarnation of a client process.
func Lived(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, incarnationFile))
	return err == nil
}

// LiveAfter makes the next incarnation number of the clients in dir greater than the given number, regardless of the
// clock. A cluster restored from a backup needs this, because its state contains requests that these clients sent to
// the original cluster.
func LiveAfter(dir string, last uint32) error {
	data, _ := os.ReadFile(filepath.Join(dir, incarnationFile)) // a missing or invalid file is replaced
	if counted, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 32); err == nil {
		last = max(last, uint32(counted))
	}
	return wal.ReplaceFile(filepath.Join(dir, incarnationFile), strconv.FormatUint(uint64(min(last, math.MaxUint32-1)), 10)+"\n")
}

// beginIncarnation starts a new incarnation of this process's clients.
func (h *Host) beginIncarnation() (boot protocols.Boot, err error) {
	// Under a test Controller, clients never restart. Use a fixed incarnation, so that the run matches the same test in
	// the simulator.
	if h.cfg.Control != nil {
		return protocols.Boot{Kind: protocols.Fresh}, nil
	}
	dir := h.cfg.Identity.Dir
	if dir == "" {
		return incarnationAt(h.wallClock()), nil
	}
	boot, h.incarnationLock, err = beginStoredIncarnation(dir, h.wallClock())
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		h.logger.Warn("cannot store the incarnation number of these clients; only the clock distinguishes their requests from earlier ones", "error", err)
		return boot, nil
	}
	return boot, err
}
