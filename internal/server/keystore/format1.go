// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime/debug"
	"syscall"
	"time"

	"go.etcd.io/bbolt"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/protocols"
)

const formatVersion = 2

// Format 1 is a bbolt database with these buckets and JSON values.
var (
	headerBucket   = []byte("header")   // "header" -> header
	pendingBucket  = []byte("pending")  // key -> jsonRecord
	finishedBucket = []byte("finished") // key -> jsonRecord
	ageBucket      = []byte("age")      // Unix nanoseconds (8 bytes) and key of each finished record -> nothing
)

type header struct {
	Version int   `json:"version"`
	Cluster int64 `json:"cluster"`
	Client  int64 `json:"client"`
}

type jsonRecord struct {
	Digest []byte `json:"sha256"`
	// While the key is pending:
	Client    protocols.NodeID `json:"client"`
	Timestamp uint64           `json:"timestamp"`
	Op        []byte           `json:"op"`
	// When it is finished:
	Result []byte `json:"result"`
	Lost   bool   `json:"lost"`
	ID     []byte `json:"id"` // encoded by appendID; release 0.3 did not store it
}

// writeStub creates a bbolt database that contains only the header. The database ends before rootOffset, and bbolt
// ignores the rest of the file.
func writeStub(path string, h header) error {
	data, err := json.Marshal(h)
	if err != nil {
		return err
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{PageSize: pageSize, NoSync: true, NoGrowSync: true})
	if err != nil {
		return err
	}
	return errors.Join(db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucket(headerBucket)
		if err != nil {
			return err
		}
		return b.Put(headerBucket, data)
	}), db.Close())
}

// migrate converts the locked format 1 file f into a new file of format 2. It closes f without writing to it.
func (o opener) migrate(f *os.File) (s *Store, err error) {
	_, _ = io.Copy(io.Discard, f) // fills the page cache faster than the random reads that follow
	err = catchCorruption(func() error {
		// bbolt downgrades the file lock to a shared lock, which still excludes all other gateways.
		db, err := bbolt.Open(o.Path, 0, &bbolt.Options{
			ReadOnly: true, Timeout: time.Millisecond,
			OpenFile: func(string, int, fs.FileMode) (*os.File, error) { return f, nil },
		})
		if errors.As(err, new(syscall.Errno)) {
			return err
		} else if err != nil {
			return corruptionErrorf("%v", err)
		}
		defer db.Close()
		return db.View(func(tx *bbolt.Tx) error {
			c, err := o.readFormat1(tx)
			if err == nil {
				s, err = o.convert(c)
			}
			return err
		})
	})
	return s, err
}

func (o opener) readFormat1(tx *bbolt.Tx) (storeContent, error) {
	if tx.ID() <= 1 { // no commit: either the file's creation was interrupted, or it is a corrupt file of format 2
		if info, err := os.Stat(o.Path); err != nil || info.Size() < journalSize {
			return o.emptyContent(), err
		}
	}
	var h header
	switch b := tx.Bucket(headerBucket); {
	case b == nil || json.Unmarshal(b.Get(headerBucket), &h) != nil || h.Version == formatVersion:
		return storeContent{}, corruptionErrorf("invalid header")
	case h.Version != 1:
		return storeContent{}, exit.Errorf(exit.Usage,
			"it has version %d, but this program reads version %d: use a newer release", h.Version, formatVersion)
	}
	c := storeContent{clusterID: h.Cluster, clientID: h.Client, eachEntry: func(visit func(entry) error) error {
		return catchCorruption(func() error { return eachFinished(tx, visit) })
	}}
	err := tx.Bucket(pendingBucket).ForEach(func(key, data []byte) error {
		r, err := decodeJSONRecord(key, data)
		if err == nil {
			c.pending = append(c.pending, Request{
				ID: protocols.RequestKey{Client: r.Client, Timestamp: r.Timestamp},
				Op: r.Op, Count: 1, Keys: []Key{{Name: string(key), Digest: [32]byte(r.Digest)}},
			})
		}
		return err
	})
	return c, err
}

func eachFinished(tx *bbolt.Tx, visit func(entry) error) error {
	finished, count := tx.Bucket(finishedBucket), 0
	if err := tx.Bucket(ageBucket).ForEach(func(age, _ []byte) error {
		at, key := int64(bigEndian.Uint64(age)), age[8:]
		r, err := decodeJSONRecord(key, finished.Get(key))
		if err != nil {
			return err
		}
		count++
		id := (&decoder{rest: r.ID}).id()
		return visit(entry{Record{Digest: [32]byte(r.Digest), Lost: r.Lost, Result: r.Result}, string(key), id, at})
	}); err != nil {
		return err
	}
	if keys := finished.Stats().KeyN; keys != count {
		return corruptionErrorf("%d keys have %d ages", keys, count)
	}
	return nil
}

func decodeJSONRecord(key, data []byte) (r jsonRecord, err error) {
	if json.Unmarshal(data, &r) != nil || len(r.Digest) != 32 {
		return r, corruptionErrorf("invalid record of key %.255q", key)
	}
	return r, nil
}

// catchCorruption calls f, and turns panics and memory faults into errors. bbolt causes both when it reads a corrupt or
// truncated file.
func catchCorruption(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = corruptionErrorf("%v", cause)
		}
	}()
	return f()
}
