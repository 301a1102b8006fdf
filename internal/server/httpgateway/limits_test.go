// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"crypto/ed25519"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/device"
)

func TestOnlyEnrolledDevicesTakeSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
		valid := device.Request{Sequence: 1, Key: device.Key(private.Public().(ed25519.PublicKey))}
		copy(valid.Signature[:], ed25519.Sign(private, valid.Message()))
		forged, unknown := valid, valid
		forged.Sequence, unknown.Key = 2, device.Key{1}

		var reads atomic.Int64
		l := newLink(nil, &Options{MaxRequests: maxRequestsPerDevice + 1})
		l.roster = newRoster(func([]byte) ([]byte, error) {
			reads.Add(1)
			return device.EncodePage(1, 1, device.AppendEntries(nil, device.Entry{Key: valid.Key, Name: "a"})), nil
		}, func() error { return nil })
		close(l.opened)
		h := newHandler(new(accessPolicy), l, 0)
		admit := func(r device.Request) error {
			_, err := h.admit(t.Context(), httptest.NewRecorder(), &r)
			return err
		}

		var callers sync.WaitGroup
		for i := range 200 {
			callers.Go(func() { assert.ErrorContains(t, admit(forged), "signature is not valid") })
			callers.Go(func() { assert.ErrorContains(t, admit(unknown), "not enrolled") })
			if i%(200/maxRequestsPerDevice) == 50 {
				callers.Go(func() { assert.NoError(t, admit(valid)) })
			}
		}
		callers.Wait()
		require.LessOrEqual(t, reads.Load(), int64(2))
		require.ErrorContains(t, admit(valid), "requests of this key")
		_, err := h.limits.acquireDeviceSlot(&device.Request{Key: device.Key{2}, Sequence: 1})
		require.NoError(t, err, "a slot is left for another device")

		start := time.Now() // synctest's simulated clock
		for range refusalsPerSecond + 1 {
			require.Zero(t, time.Since(start))
			h.limits.delayRefusal(t.Context())
		}
		require.Equal(t, refusalDelay, time.Since(start))
	})
}

func TestReplaysCannotLockOutNewRequests(t *testing.T) {
	const devices = 8
	l := newLimits(2 * devices)
	var held []deviceQuotaKey
	enter := func(key byte, sequence uint64) error {
		slot, err := l.acquireDeviceSlot(&device.Request{Key: device.Key{key}, Sequence: sequence})
		if err == nil {
			held = append(held, slot)
		}
		return err
	}
	for last := uint64(5); last < 8; last++ {
		for key := range byte(devices) {
			require.NoError(t, enter(key, last))
		}
		for _, slot := range held {
			l.releaseDeviceSlot(slot, last)
		}
		held = nil
		require.Empty(t, l.requestsPerDevice)
		for key := range byte(devices) {
			for sequence := range last + 1 {
				_ = enter(key, sequence)
			}
		}
		require.Len(t, held, devices)
	}
}

type closeRecorder struct {
	net.Conn
	closed bool
}

func (c *closeRecorder) Close() error {
	c.closed = true
	return nil
}

func TestAnonymousConnectionsCannotLockOutDevices(t *testing.T) {
	table := newConnectionLimiter(8)
	connect := func(authenticated bool, state http.ConnState) *closeRecorder {
		c := new(closeRecorder)
		if ctx := table.add(t.Context(), c); authenticated {
			table.protectFromEviction(new(http.Request).WithContext(ctx))
		}
		table.onState(c, state)
		require.False(t, c.closed)
		require.LessOrEqual(t, len(table.conns), table.limit)
		return c
	}
	waiting, idle, anonymous := connect(true, http.StateActive), connect(true, http.StateIdle), connect(false, http.StateIdle)
	for range 100 {
		connect(false, http.StateActive)
	}
	require.Equal(t, []bool{false, false, true}, []bool{waiting.closed, idle.closed, anonymous.closed})
	for range 100 {
		connect(true, http.StateIdle)
	}
	require.Equal(t, []bool{false, true}, []bool{waiting.closed, idle.closed})
}
