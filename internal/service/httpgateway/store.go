// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/protocols"
)

const (
	storeFile    = cluster.KeyStoreFile
	storeVersion = 1
	// entryOverhead approximates the bytes that bbolt and the age index add to a key.
	entryOverhead = 48
	// maxScanBytes bounds the reads at startup. In a larger file, a corrupt page is found when a request needs it.
	maxScanBytes = 64 << 20
)

var (
	headerBucket   = []byte("header")   // its own name -> header
	pendingBucket  = []byte("pending")  // key -> record; at most one per client id
	finishedBucket = []byte("finished") // key -> record; the bucket's sequence number is the sum of entrySize
	ageBucket      = []byte("age")      // Unix nanoseconds (8 bytes) and key of each finished record -> nothing
)

// header binds a store to its format and to the identity whose timestamps it contains.
type header struct {
	Version int   `json:"version"`
	Cluster int64 `json:"cluster"`
	Client  int64 `json:"client"`
}

// record is the state of an idempotency key.
type record struct {
	Digest []byte `json:"sha256"` // of the operation
	// While the key is pending:
	Client    protocols.NodeID `json:"client,omitempty"`
	Timestamp uint64           `json:"timestamp,omitempty"`
	Op        []byte           `json:"op,omitempty"`
	// When it is finished:
	Result []byte `json:"result,omitempty"`
	Lost   bool   `json:"lost,omitempty"`
	// ID is the client id (4 bytes) and the timestamp (8 bytes). Release 306e23b5 did not store it.
	ID []byte `json:"id,omitempty"`
}

func (r *record) isPending() bool { return r.Timestamp != 0 }

// finished returns the record that replaces a pending one.
func (r *record) finished(result []byte) *record {
	id := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(nil, uint32(r.Client)), r.Timestamp)
	return &record{Digest: r.Digest, Result: result, ID: id}
}

// request returns the client id and timestamp, or zeros if they are unknown.
func (r *record) request() protocols.RequestKey {
	if len(r.ID) == 4+8 {
		return protocols.RequestKey{
			Client: protocols.NodeID(binary.BigEndian.Uint32(r.ID)), Timestamp: binary.BigEndian.Uint64(r.ID[4:]),
		}
	}
	return protocols.RequestKey{Client: r.Client, Timestamp: r.Timestamp}
}

// store keeps idempotency keys on disk. It evicts a key only if the key is older than the retention and its space is
// needed, so a clock that jumps forward at boot does not empty the store.
type store struct {
	db        *bbolt.DB
	writes    *groupCommit
	path      string
	retention time.Duration
	maxBytes  uint64
}

// openStore opens or creates a store. If from is not nil, it also accepts and converts the store of that identity.
func openStore(
	path string, want header, from *cluster.Predecessor, retention time.Duration, maxBytes uint64,
) (*store, error) {
	var db *bbolt.DB
	err := catchCorruption(func() (err error) {
		if db, err = bbolt.Open(path, 0o600, &bbolt.Options{Timeout: 100 * time.Millisecond}); err != nil {
			return err
		}
		err = db.Update(guarded(func(tx *bbolt.Tx) error { return checkOrCreate(tx, want, from) }))
		if err = errors.Join(err, disk.Real{}.SyncDir(filepath.Dir(path))); err != nil {
			return errors.Join(err, db.Close())
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("cannot open %s: %w; without this file, repeated idempotency keys execute again", path, err)
	}
	return &store{db, &groupCommit{db: db}, path, retention, maxBytes}, nil
}

// catchCorruption converts the panics and memory faults that a corrupt or truncated file causes in bbolt to errors.
func catchCorruption(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the file is corrupt (%v)", cause)
		}
	}()
	return f()
}

// guarded applies catchCorruption to the body of a transaction, which may run on another goroutine.
func guarded(body func(*bbolt.Tx) error) func(*bbolt.Tx) error {
	return func(tx *bbolt.Tx) error { return catchCorruption(func() error { return body(tx) }) }
}

// transact runs body with s.db.View or s.writes.update.
func (s *store) transact(run func(func(*bbolt.Tx) error) error, body func(*bbolt.Tx) error) error {
	if err := catchCorruption(func() error { return run(guarded(body)) }); err != nil {
		return fmt.Errorf("%s failed: %w; check the disk and restart the gateway. If the file is corrupt, move it away; "+
			"repeated idempotency keys then execute again", s.path, err)
	}
	return nil
}

// scan visits every key of a small store, so that bbolt validates the pages.
func scan(tx *bbolt.Tx) error {
	if tx.Size() > maxScanBytes {
		return nil
	}
	return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
		return b.ForEach(func(_, _ []byte) error { return nil })
	})
}

func checkOrCreate(tx *bbolt.Tx, want header, from *cluster.Predecessor) error {
	if b := tx.Bucket(headerBucket); b != nil {
		var got header
		switch err := json.Unmarshal(b.Get(headerBucket), &got); {
		case err != nil:
			return err
		case got.Version != want.Version:
			return exit.Errorf(exit.Usage, "it has version %d, but this program reads version %d: use a newer release",
				got.Version, want.Version)
		case from != nil && got == header{want.Version, from.Cluster, want.Client}:
			return errors.Join(carryOver(tx, from), put(b, headerBucket, want))
		case got != want:
			return exit.Errorf(exit.Usage, "it belongs to client %d of cluster %d, not %d of %d: move it away",
				got.Client, got.Cluster, want.Client, want.Cluster)
		}
		return scan(tx)
	}
	for _, name := range [][]byte{headerBucket, pendingBucket, finishedBucket, ageBucket} {
		if _, err := tx.CreateBucket(name); err != nil {
			return err
		}
	}
	return put(tx.Bucket(headerBucket), headerBucket, want)
}

func put(b *bbolt.Bucket, key []byte, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return b.Put(key, data)
}

func entrySize(finished *bbolt.Bucket, key []byte) uint64 {
	return uint64(2*len(key) + len(finished.Get(key)) + entryOverhead)
}

// get returns the record of a key, or nil.
func (s *store) get(key string) (r *record, err error) {
	err = s.transact(s.db.View, func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{finishedBucket, pendingBucket} {
			if data := tx.Bucket(name).Get([]byte(key)); data != nil {
				r = new(record)
				return json.Unmarshal(data, r)
			}
		}
		return nil
	})
	return r, err
}

func (s *store) pending() (map[string]*record, error) {
	all := make(map[string]*record)
	return all, s.transact(s.db.View, func(tx *bbolt.Tx) error {
		return tx.Bucket(pendingBucket).ForEach(func(key, data []byte) error {
			all[string(key)] = new(record)
			return json.Unmarshal(data, all[string(key)])
		})
	})
}

// begin durably adds a pending key, or returns the problem storeFull.
func (s *store) begin(key string, r *record, now time.Time) error {
	full := false
	err := s.transact(s.writes.update, func(tx *bbolt.Tx) (err error) {
		if full, err = s.evict(tx, now); full || err != nil {
			return err
		}
		return put(tx.Bucket(pendingBucket), []byte(key), r)
	})
	if err == nil && full {
		return storeFull.With("the keys of the last %v fill the limit of %d MiB; "+
			"retry later, raise --key-store-mib or lower --key-retention", s.retention, s.maxBytes>>20)
	}
	return err
}

// evict removes the oldest expired keys until the store is below its limit, and reports whether it is still full.
func (s *store) evict(tx *bbolt.Tx, now time.Time) (full bool, err error) {
	finished, ages := tx.Bucket(finishedBucket), tx.Bucket(ageBucket)
	size, cursor := finished.Sequence(), ages.Cursor()
	var expired [][]byte
	for entry, _ := cursor.First(); entry != nil && size >= s.maxBytes; entry, _ = cursor.Next() {
		if now.Sub(time.Unix(0, int64(binary.BigEndian.Uint64(entry)))) < s.retention {
			break
		}
		size -= entrySize(finished, entry[8:])
		expired = append(expired, bytes.Clone(entry))
	}
	for _, entry := range expired {
		if err := errors.Join(finished.Delete(entry[8:]), ages.Delete(entry), finished.SetSequence(size)); err != nil {
			return false, err
		}
	}
	return size >= s.maxBytes, nil
}

// finish durably replaces a pending record. Results of pending keys may exceed the store's limit.
func (s *store) finish(name string, r *record, now time.Time) error {
	key := []byte(name)
	return s.transact(s.writes.update, func(tx *bbolt.Tx) error {
		finished := tx.Bucket(finishedBucket)
		tx.Bucket(ageBucket).FillPercent = 1 // its keys ascend
		return errors.Join(
			tx.Bucket(pendingBucket).Delete(key),
			put(finished, key, r),
			finished.SetSequence(finished.Sequence()+entrySize(finished, key)),
			tx.Bucket(ageBucket).Put(append(binary.BigEndian.AppendUint64(nil, uint64(now.UnixNano())), key...), nil),
		)
	})
}
