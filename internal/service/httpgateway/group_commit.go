// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"sync"

	"go.etcd.io/bbolt"
)

// groupCommit puts all writes that arrive during one transaction into the next. bbolt's Batch closes a group after a
// fixed delay instead, so on a slower disk many small transactions queue for their syncs.
type groupCommit struct {
	db         *bbolt.DB
	committing sync.Mutex

	mu   sync.Mutex
	open *writeGroup // nil if no write is waiting
}

type writeGroup struct {
	bodies []func(*bbolt.Tx) error
	commit func() error // runs once
}

// update returns when the writes of body are durable. If one body fails, its whole group fails and writes nothing.
func (c *groupCommit) update(body func(*bbolt.Tx) error) error { return c.join(body).commit() }

func (c *groupCommit) join(body func(*bbolt.Tx) error) *writeGroup {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = &writeGroup{commit: sync.OnceValue(c.commitOpen)}
	}
	c.open.bodies = append(c.open.bodies, body)
	return c.open
}

func (c *groupCommit) commitOpen() error {
	c.committing.Lock()
	defer c.committing.Unlock()
	c.mu.Lock()
	bodies := c.open.bodies
	c.open = nil
	c.mu.Unlock()
	return c.db.Update(func(tx *bbolt.Tx) error {
		for _, body := range bodies {
			if err := body(tx); err != nil {
				return err
			}
		}
		return nil
	})
}
