// SPDX-License-Identifier: Apache-2.0

package lastseen

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/portal/internal/direct"
)

const (
	fileName    = "ledger.json"
	fileVersion = 1
	markSuffix  = ".closed"
	// markLifetime exceeds the time for which an old record could show a channel as open.
	markLifetime = 30 * 24 * time.Hour
)

type file struct {
	Version  int
	Boot     bootClock
	Newest   position
	Self     Self
	Callers  map[direct.Key]Caller
	Channels map[direct.ID]agedChannel
}

type agedChannel struct {
	Channel
	Age time.Duration
}

// bootClock is the time since boot, which measures elapsed time across process restarts. The wall clock is unsuitable,
// because on a board without a battery it resumes where it stopped. bootClock is zero on systems other than Linux.
type bootClock struct {
	ID      string
	Seconds float64
}

func readBootClock() (c bootClock) {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	uptime, _ := os.ReadFile("/proc/uptime")
	if _, err := fmt.Sscan(string(id)+string(uptime), &c.ID, &c.Seconds); err != nil {
		return bootClock{}
	}
	return c
}

func (v *View) save() {
	v.saving.Lock()
	defer v.saving.Unlock()
	if _, err := os.Stat(v.dir); err != nil {
		return
	}
	path := filepath.Join(v.dir, fileName)
	data, err := json.Marshal(v.snapshot())
	if err == nil {
		err = disk.Replace(path, data)
	}
	if err != nil { // the old file could bring back a replaced key
		v.log.Warn("cannot store the ledger state, so a restart will need a portal",
			"error", errors.Join(err, os.RemoveAll(path)))
	}
}

func (v *View) snapshot() file {
	f := file{fileVersion, readBootClock(), position{}, Self{}, map[direct.Key]Caller{}, map[direct.ID]agedChannel{}}
	v.mu.Lock()
	defer v.mu.Unlock()
	f.Newest = v.newest
	if r := v.self.records[v.id]; r != nil {
		f.Self = r.Value
	}
	for key, r := range v.callers.records {
		f.Callers[key] = r.Value
	}
	for id, r := range v.channels.records {
		f.Channels[id] = agedChannel{r.Value, age(r.Seen)}
	}
	return f
}

// Load restores the stored view, and reports whether it found one for this key. After a reboot, the age of the
// channels is unknown, so they accept no promise until the ledger is reachable.
func (v *View) Load() bool {
	var f file
	data, err := os.ReadFile(filepath.Join(v.dir, fileName))
	if err != nil || json.Unmarshal(data, &f) != nil || f.Version != fileVersion || f.Self.Key != v.key {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	now, boot := time.Now(), readBootClock()
	elapsed := time.Duration((boot.Seconds - f.Boot.Seconds) * float64(time.Second))
	v.newest = f.Newest
	v.id, v.self.records[f.Self.Device] = f.Self.Device, &record[Self]{Value: f.Self}
	for key, c := range f.Callers {
		v.callers.records[key] = &record[Caller]{Value: c, Used: now}
	}
	for id, c := range f.Channels {
		r := &record[Channel]{Value: c.Channel, Used: now}
		if boot.ID != "" && boot.ID == f.Boot.ID && elapsed >= 0 {
			r.Seen = now.Add(-elapsed).Add(-c.Age)
		}
		v.channels.records[id] = r
	}
	return true
}

func markPath(dir string, channel direct.ID) string {
	return filepath.Join(dir, fmt.Sprintf("%x%s", channel, markSuffix))
}

// MarkClosed makes the view in dir, if any, refuse a channel from now on, in every process. It must precede a claim,
// which closes the channel without a settlement period.
func MarkClosed(dir string, channel direct.ID) error {
	if _, err := os.Stat(markPath(dir, channel)); err == nil {
		return nil
	}
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return disk.Replace(markPath(dir, channel), nil)
}

func (v *View) marked(channel direct.ID) bool {
	_, err := os.Stat(markPath(v.dir, channel))
	return err == nil
}

func (v *View) pruneMarks() error {
	entries, err := os.ReadDir(v.dir)
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), markSuffix) {
			continue
		}
		if info, failure := e.Info(); failure == nil && time.Since(info.ModTime()) > markLifetime {
			err = errors.Join(err, os.Remove(filepath.Join(v.dir, e.Name())))
		}
	}
	return err
}
