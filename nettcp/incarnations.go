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

	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// A request is known by its client and timestamp. Replicas take two with the same of both for one,
// and answer the second with the result of the first; one below those that they remember counts
// as executed long ago, and is not answered at all. So the timestamps of each life of a client
// must lie above those of all lives before.

// The clock tells lives apart by the quarter of a second since 2024 (Incarnation) and the
// microsecond in it (Offset). Within a microsecond nobody sends sameMicrosecond requests, and
// processes that begin in the same one draw where they do.
const (
	lifeUnit        = 250 * time.Millisecond
	sameMicrosecond = 1 << 12
	// latestLife is the last one that a clock can name, in 2057. Above it some are left to be
	// counted, after a clock that was wrong by decades.
	latestLife = math.MaxUint32 - 1<<24
)

// lifeAt is a life of clients that begins at a time.
func lifeAt(at time.Time) protocols.Boot {
	since := max(at.Sub(time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)), 0) // machines without a battery begin in 1970
	return protocols.Boot{
		Kind: protocols.Fresh, Incarnation: uint32(min(since/lifeUnit, latestLife)),
		Offset: uint32(since%lifeUnit/time.Microsecond)*sameMicrosecond + rand.Uint32N(sameMicrosecond),
	}
}

// countLife begins a life of the clients whose directory this is, above all that were counted
// there, whatever the clock says. Until the file that it returns is closed no other process can
// begin one.
func countLife(dir string, now time.Time) (boot protocols.Boot, lock *os.File, err error) {
	boot = lifeAt(now)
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
	path := filepath.Join(dir, livesFile)
	data, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return boot, lock, err
	default:
		last, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 32)
		if err != nil || last == math.MaxUint32 {
			return boot, lock, fmt.Errorf("%s contains %q, which is not a valid incarnation number; remove the file if the clock has not been set back since these clients last ran", path, data)
		}
		boot.Incarnation = max(boot.Incarnation, uint32(last)+1)
	}
	return boot, lock, wal.ReplaceFile(path, strconv.FormatUint(uint64(boot.Incarnation), 10)+"\n")
}

// Lived reports whether dir records an earlier incarnation of a client process.
func Lived(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, livesFile))
	return err == nil
}

// LiveAfter makes the next incarnation of the clients in dir greater than last, regardless of the clock. A restored
// cluster needs this, because its state contains these clients' requests from the original cluster.
func LiveAfter(dir string, last uint32) error {
	data, _ := os.ReadFile(filepath.Join(dir, livesFile)) // a missing or invalid file is replaced
	if counted, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 32); err == nil {
		last = max(last, uint32(counted))
	}
	return wal.ReplaceFile(filepath.Join(dir, livesFile), strconv.FormatUint(uint64(min(last, math.MaxUint32-1)), 10)+"\n")
}

// beginLife begins the life of the clients of this process.
func (h *Host) beginLife() (boot protocols.Boot, err error) {
	if h.cfg.Control != nil { // its steps are compared with those of other hosts, and it has no other life
		return protocols.Boot{Kind: protocols.Fresh}, nil
	}
	dir := h.cfg.Identity.Dir
	if dir == "" {
		return lifeAt(h.clock()), nil
	}
	boot, h.lives, err = countLife(dir, h.clock())
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		h.logger.Warn("cannot store the incarnation number of these clients; only the clock distinguishes their requests from earlier ones", "error", err)
		return boot, nil
	}
	return boot, err
}
