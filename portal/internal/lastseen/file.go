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

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/portal/internal/bootclock"
	"github.com/edgebft/edgebft/portal/internal/direct"
)

const (
	fileName           = "ledger.json"
	fileVersion        = 1
	closedMarkerSuffix = ".closed"
	// closedMarkerLifetime is how long the marker file of a closed channel is kept. The marker must outlive any outdated
	// record that still shows the channel as open.
	closedMarkerLifetime = 30 * 24 * time.Hour
)

type storedView struct {
	Version  int
	Boot     bootclock.Time
	Newest   timedHeight
	Self     Self
	Callers  map[direct.Key]Caller
	Channels map[direct.ID]channelWithAge
}

type channelWithAge struct {
	Channel
	Age time.Duration
}

func (v *View) save() {
	v.saveMu.Lock()
	defer v.saveMu.Unlock()
	if _, err := os.Stat(v.dir); err != nil {
		return
	}
	path := filepath.Join(v.dir, fileName)
	data, err := json.Marshal(v.snapshot())
	if err == nil {
		err = disk.Replace(path, data)
	}
	if err != nil { // remove the outdated file, which could make a replaced key valid again
		v.log.Warn("cannot store the ledger state, so a restart will need a portal",
			"error", errors.Join(err, os.RemoveAll(path)))
	}
}

func (v *View) snapshot() storedView {
	f := storedView{
		fileVersion, bootclock.Now(), timedHeight{}, Self{}, map[direct.Key]Caller{}, map[direct.ID]channelWithAge{},
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	f.Newest = v.newestHeight
	if r := v.self.records[v.deviceID]; r != nil {
		f.Self = r.Value
	}
	for key, r := range v.callers.records {
		f.Callers[key] = r.Value
	}
	for id, r := range v.channels.records {
		f.Channels[id] = channelWithAge{r.Value, age(r.Seen)}
	}
	return f
}

// Load restores the view from its file, and reports whether the file holds a view for this device's key. After a
// reboot, the age of the stored channel records is unknown, so the device accepts no payment promise until it can reach
// the ledger.
func (v *View) Load() bool {
	var f storedView
	data, err := os.ReadFile(filepath.Join(v.dir, fileName))
	if err != nil || json.Unmarshal(data, &f) != nil || f.Version != fileVersion || f.Self.Key != v.key {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	now, boot := time.Now(), bootclock.Now()
	elapsed := time.Duration((boot.Seconds - f.Boot.Seconds) * float64(time.Second))
	v.newestHeight = f.Newest
	v.deviceID, v.self.records[f.Self.Device] = f.Self.Device, &record[Self]{Value: f.Self}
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

func closedMarkerPath(dir string, channel direct.ID) string {
	return filepath.Join(dir, fmt.Sprintf("%x%s", channel, closedMarkerSuffix))
}

// MarkClosed writes a marker file in dir. Every process that stores its [View] of the ledger in dir then refuses the
// channel. MarkClosed does nothing if dir does not exist. Call MarkClosed before claiming the channel's payments,
// because a claim closes the channel without a settlement period.
func MarkClosed(dir string, channel direct.ID) error {
	if _, err := os.Stat(closedMarkerPath(dir, channel)); err == nil {
		return nil
	}
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return disk.Replace(closedMarkerPath(dir, channel), nil)
}

func (v *View) isMarkedClosed(channel direct.ID) bool {
	_, err := os.Stat(closedMarkerPath(v.dir, channel))
	return err == nil
}

func (v *View) pruneClosedMarkers() error {
	entries, err := os.ReadDir(v.dir)
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), closedMarkerSuffix) {
			continue
		}
		if info, failure := e.Info(); failure == nil && time.Since(info.ModTime()) > closedMarkerLifetime {
			err = errors.Join(err, os.Remove(filepath.Join(v.dir, e.Name())))
		}
	}
	return err
}
