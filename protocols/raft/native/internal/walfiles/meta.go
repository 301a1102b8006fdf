// SPDX-License-Identifier: Apache-2.0

package walfiles

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/hidden"
)

// metaFile holds a checksum, a newline and the content as JSON. It is a few hundred bytes long, and is replaced
// atomically on every change. A wrong checksum therefore means corruption, never an unfinished write.
const metaFile = "meta"

// changeCountFile stores, as a [Level], how often metaFile was replaced. The count reveals a stale metaFile, which
// could list the wrong segments or lack the latest vote.
const changeCountFile = "meta.changes"

// Meta is a types.MetaStore. The zero value is ready for Read or Load.
type Meta struct {
	dir string // "" before Read

	mu                 sync.Mutex
	content            metaContent
	fromBolt           bool // the content was read from a bbolt file
	placeholderWritten bool // boltPlaceholder has been written
	lastSegment        completeGroups
}

type metaContent struct {
	State  types.PersistentState `json:"state"`
	Values map[string][]byte     `json:"values"`
	// Changes counts the updates of the file. It is 0 if an older release wrote the file.
	Changes uint64 `json:"changes,omitempty"`
}

var _ types.MetaStore = (*Meta)(nil)

// Read reads the metadata of a log, and checks its segments. It writes nothing. It reports corruption as
// types.ErrCorrupt; any other error is an I/O error.
func (m *Meta) Read(dir string) error {
	m.content = metaContent{Values: make(map[string][]byte)}
	data, err := os.ReadFile(filepath.Join(dir, metaFile))
	switch {
	case err == nil:
		err = m.content.parse(data)
	case errors.Is(err, fs.ErrNotExist):
		err = m.readLegacy(dir)
	}
	if err != nil {
		return err
	}
	changes, err := ReadLevel(filepath.Join(dir, changeCountFile))
	if err != nil {
		return err
	}
	if m.content.Changes > 0 && changes > m.content.Changes {
		return fmt.Errorf("%w: the file %s is stale: it has since been replaced %d times", types.ErrCorrupt, metaFile, changes-m.content.Changes)
	}
	for i := range m.content.State.Segments {
		if m.lastSegment, err = checkSegment(dir, &m.content.State.Segments[i], i == len(m.content.State.Segments)-1); err != nil {
			return err
		}
	}
	m.dir = dir
	return nil
}

// Range returns the indexes of the first and last entry that Read found, or 0, 0 for an empty log.
func (m *Meta) Range() (first, last uint64) {
	s := m.content.State.Segments
	if len(s) == 0 || len(s) == 1 && m.lastSegment.entryCount == 0 {
		return 0, 0
	}
	return s[0].MinIndex, s[len(s)-1].BaseIndex + uint64(m.lastSegment.entryCount) - 1
}

func (c *metaContent) parse(data []byte) error {
	sum, body, _ := bytes.Cut(data, []byte("\n"))
	if want := sha256.Sum256(body); string(sum) != hex.EncodeToString(want[:]) {
		return fmt.Errorf("%w: the file %s has a wrong checksum", types.ErrCorrupt, metaFile)
	}
	return json.Unmarshal(body, c) // the checksum is valid, so an error means another format, not corruption
}

// readLegacy reads the metadata of a log that has no metaFile. Such a log has either a bbolt file or no metadata yet.
func (m *Meta) readLegacy(dir string) error {
	var err error
	m.content.State, m.content.Values, err = ReadBolt(filepath.Join(dir, BoltFile))
	segments, e := hidden.Glob(dir, "*.wal")
	switch {
	case e != nil:
		return e
	case errors.Is(err, fs.ErrNotExist) && len(segments) == 0:
		m.content.Values = make(map[string][]byte)
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %s has segments but no file %s that lists them", types.ErrCorrupt, dir, metaFile)
	case err != nil:
		return err
	}
	m.fromBolt = true
	// In a bbolt file, corruption of the last written value can go undetected. A wrong base index would make the library
	// treat a segment as unlisted, and delete it.
	if names := m.content.State.Segments; len(names) > 0 && len(segments) > 0 {
		last := names[len(names)-1]
		if _, err := os.Stat(filepath.Join(dir, segment.FileName(last))); errors.Is(err, fs.ErrNotExist) && len(segments) >= len(names) {
			return fmt.Errorf("%w: %s has segments that %s does not list, and a listed segment is missing", types.ErrCorrupt, dir, BoltFile)
		}
	}
	// The ID of the candidate that this server last voted for may be corrupt. Replace it with a name that matches no
	// server, so that this server cannot vote a second time in that term.
	if _, ok := m.content.Values["LastVoteCand"]; ok {
		m.content.Values["LastVoteCand"] = []byte("?")
	}
	return nil
}

// Load implements types.MetaStore.
func (m *Meta) Load(dir string) (types.PersistentState, error) {
	if m.dir == "" {
		if err := m.Read(dir); err != nil {
			return types.PersistentState{}, err
		}
	}
	if m.dir != dir {
		return types.PersistentState{}, fmt.Errorf("walfiles: the store belongs to %s, not to %s", m.dir, dir)
	}
	if m.lastSegment.indexOffset > 0 {
		m.sealLastSegment()
	} else if !m.fromBolt {
		return m.content.State, nil
	}
	return m.content.State, m.write(m.content)
}

// sealLastSegment marks the last segment as sealed, and adds a new segment. The library normally does this right after
// sealing the file. If the process crashes in between, the log would accept no further entries.
func (m *Meta) sealLastSegment() {
	state := &m.content.State
	s := &state.Segments[len(state.Segments)-1]
	now := time.Now()
	s.MaxIndex, s.IndexStart, s.SealTime = s.BaseIndex+uint64(m.lastSegment.entryCount)-1, uint64(m.lastSegment.indexOffset), now
	state.Segments = append(state.Segments, types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: s.MaxIndex + 1, MinIndex: s.MaxIndex + 1, Codec: s.Codec, CreateTime: now, SizeLimit: s.SizeLimit,
	})
	state.NextSegmentID++
}

// boltPlaceholder replaces the content of the bbolt file. Without that file, an older release would start an empty log
// and delete the segments. With the placeholder, that release rejects the file as invalid.
const boltPlaceholder = "The file meta has taken the place of this one. This text keeps programs that do not know it from removing the log.\n"

// write replaces the metadata with c, and makes the change durable.
func (m *Meta) write(c metaContent) error {
	c.Changes = m.content.Changes + 1
	body, err := json.Marshal(c)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(body)
	if err := disk.Replace(filepath.Join(m.dir, metaFile), append([]byte(hex.EncodeToString(sum[:])+"\n"), body...)); err != nil {
		return err
	}
	m.content = c
	if err := WriteLevel(filepath.Join(m.dir, changeCountFile), c.Changes); err != nil {
		return err
	}
	if !m.placeholderWritten {
		if err := disk.Replace(filepath.Join(m.dir, BoltFile), []byte(boltPlaceholder)); err != nil {
			return err
		}
		m.placeholderWritten = true
	}
	return nil
}

// CommitState implements types.MetaStore.
func (m *Meta) CommitState(state types.PersistentState) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.write(metaContent{State: state, Values: m.content.Values})
}

// GetStable implements types.MetaStore.
func (m *Meta) GetStable(key []byte) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return bytes.Clone(m.content.Values[string(key)]), nil
}

// SetStable implements types.MetaStore.
func (m *Meta) SetStable(key, value []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := metaContent{State: m.content.State, Values: maps.Clone(m.content.Values)}
	if value == nil {
		delete(c.Values, string(key))
	} else {
		c.Values[string(key)] = bytes.Clone(value)
	}
	return m.write(c)
}

// Close implements io.Closer. No file is open between two calls.
func (*Meta) Close() error { return nil }
