// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"context"
	"errors"
)

// Kill stops the host as a process crash would, for in-process recovery tests. Pending records are not made durable,
// messages that depend on them are not sent, and no notification is given. Data already on disk remains for the next
// host; with the policy wal.Drill, that is only the synced data. Kill returns when the host has stopped, or with an
// error when ctx is done.
func (h *Host) Kill(ctx context.Context) error {
	var err error
	if o := h.storage; o != nil && !h.storageClosed.Swap(true) {
		err = errors.Join(o.log.Abandon(), o.lock.Close())
	}
	return errors.Join(err, h.Stop(ctx))
}
