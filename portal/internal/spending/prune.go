// SPDX-License-Identifier: Apache-2.0

package spending

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/disk"
)

const (
	// segmentBytes is the size at which a day's log file is renamed to DAY.NUMBER.jsonl, which sorts before DAY.jsonl.
	segmentBytes = 8 << 20
	// maxLogBytes bounds the size of all log files. The bound is not an age, so a wrong clock deletes nothing.
	maxLogBytes = 64 << 20
)

// prune makes room for the log file f, which is new or full. It deletes the oldest files, and renames a full file.
func (d Dir) prune(f *os.File) error {
	if err := disk.WaitLock(f); err != nil {
		return err
	}
	own, err := f.Stat()
	if named, _ := os.Stat(f.Name()); err != nil || !os.SameFile(own, named) { // another program has renamed the file
		return err
	}
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return err
	}
	day, last, size := strings.TrimSuffix(filepath.Base(f.Name()), logSuffix), 0, own.Size()
	for _, e := range slices.Backward(entries) {
		name, isLog := strings.CutSuffix(e.Name(), logSuffix)
		info, failure := e.Info()
		if !isLog || name == day || failure != nil {
			continue
		}
		if number, failure := strconv.Atoi(strings.TrimPrefix(name, day+".")); failure == nil {
			last = max(last, number)
		}
		size += info.Size()
		if size > maxLogBytes-segmentBytes {
			_ = os.Remove(d.path(e.Name())) // another program may have been faster
		}
	}
	if own.Size() < segmentBytes {
		return nil
	}
	return disk.Rename(f.Name(), d.path(fmt.Sprintf("%s.%06d%s", day, last+1, logSuffix)))
}
