// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"time"

	"go.etcd.io/bbolt"

	"github.com/edgebft/edgebft/internal/cluster"
)

// carryOver converts a store for a cluster that was restored from a backup. It keeps the keys whose operations are in
// the backup. It deletes the others, because their effects are lost and a retry must execute them.
func carryOver(tx *bbolt.Tx, from *cluster.Predecessor) error {
	pending, finished, ages := tx.Bucket(pendingBucket), tx.Bucket(finishedBucket), tx.Bucket(ageBucket)
	var changes []func() error // a bucket must not change during ForEach
	if err := pending.ForEach(func(key, data []byte) error {
		var r record
		err := json.Unmarshal(data, &r)
		if key := bytes.Clone(key); !from.Covers(r.request()) {
			changes = append(changes, func() error { return pending.Delete(key) })
		}
		return err
	}); err != nil {
		return err
	}
	size := finished.Sequence()
	if err := ages.ForEach(func(entry, _ []byte) error {
		entry = bytes.Clone(entry)
		at, key := time.Unix(0, int64(binary.BigEndian.Uint64(entry))), entry[8:]
		var r record
		switch err := json.Unmarshal(finished.Get(key), &r); {
		case err != nil:
			return err
		case r.ID != nil && !from.Covers(r.request()):
			size -= entrySize(finished, key)
			changes = append(changes, func() error { return errors.Join(finished.Delete(key), ages.Delete(entry)) })
		case r.ID == nil && !at.Before(from.CompleteUntil): // it may or may not be in the backup
			size -= entrySize(finished, key)
			lost := &record{Digest: r.Digest, Lost: true}
			changes = append(changes, func() error {
				err := put(finished, key, lost)
				size += entrySize(finished, key)
				return err
			})
		}
		return nil
	}); err != nil {
		return err
	}
	for _, change := range changes {
		if err := change(); err != nil {
			return err
		}
	}
	return finished.SetSequence(size)
}
