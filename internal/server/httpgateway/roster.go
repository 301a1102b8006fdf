// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/contract/device"
)

// minRosterReadInterval is the minimum interval between reads of the enrolled keys. It bounds the load that requests
// with unknown keys can put on the cluster.
const minRosterReadInterval = time.Second

// roster caches the enrolled device keys. It is read from the cluster on first use, and again whenever a key is
// unknown. A missed revocation is harmless, because the replicas still reject the request.
type roster struct {
	checkVersion func() error
	refresh      sharedCall
	// These flags track the reading of the device list from the cluster. If readSucceeded is set, the application
	// supports devices, and can therefore also execute batches.
	readRequested, readSucceeded, devicesUnsupported atomic.Bool

	mu      sync.RWMutex
	revoked map[device.Key]bool // maps every known key to whether it is revoked
}

func newRoster(invoke func(op []byte) ([]byte, error), checkVersion func() error) *roster {
	r := &roster{checkVersion: checkVersion, revoked: make(map[device.Key]bool)}
	var changes uint64
	r.refresh.minInterval, r.refresh.run = minRosterReadInterval, func() (err error) {
		changes, err = device.ReadRoster(changes, invoke, r.add)
		r.devicesUnsupported.Store(errors.Is(err, device.ErrUnsupported))
		return err
	}
	return r
}

func (r *roster) add(entries []device.Entry) {
	r.readSucceeded.Store(true)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range entries {
		r.revoked[e.Key] = e.Name == ""
	}
}

// supportsDevices reports whether the cluster is known to support devices, in which case it can also execute batches.
// It does not block, but may start reading the roster in the background.
func (r *roster) supportsDevices() bool {
	if !r.readRequested.Load() && r.checkVersion() == nil && !r.readRequested.Swap(true) {
		r.refresh.schedule()
	}
	return r.readSucceeded.Load()
}

// check returns the status with which the replicas would refuse a key, or 0.
func (r *roster) check(ctx context.Context, key device.Key) (device.Status, error) {
	if status := r.lookup(key); status != device.UnknownKey {
		return status, nil
	}
	if err := r.checkVersion(); err != nil {
		return 0, devicesUnsupported.With("%v", err)
	}
	var err error
	if r.readRequested.Store(true); !r.devicesUnsupported.Load() {
		err = r.refresh.scheduleAndWait(ctx)
	}
	if r.devicesUnsupported.Load() {
		return 0, devicesUnsupported.With("%v", device.ErrUnsupported)
	} else if err != nil {
		return 0, httpserver.Unavailable.With("cannot read the enrolled keys from the cluster: %v; retry", err)
	}
	return r.lookup(key), nil
}

func (r *roster) lookup(key device.Key) device.Status {
	r.mu.RLock()
	defer r.mu.RUnlock()
	switch revoked, known := r.revoked[key]; {
	case !known:
		return device.UnknownKey
	case revoked:
		return device.Revoked
	}
	return 0
}
