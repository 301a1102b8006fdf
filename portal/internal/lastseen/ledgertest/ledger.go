// SPDX-License-Identifier: Apache-2.0

// Package ledgertest provides an in-memory fake ledger with the records that a selling device needs, for tests that use
// testing/synctest.
package ledgertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/protocols/auth"
)

// The accounts. The private key of an account is its number, followed by zeros.
const (
	Payer = 1 + iota
	Device
	Owner
	Stranger
)

// Chain is the ledger's ID.
const Chain = 7

// The device, and the payer's channel to it, which has a deposit of 10,000 and a settlement period of an hour.
var (
	DeviceID, ChannelID = direct.ID{0xd}, direct.ID{0xc}
	DevicePath          = fmt.Sprintf("/v1/devices/%x", DeviceID)
	ChannelPath         = fmt.Sprintf("/v1/channels/%x", ChannelID)
)

// Key returns an account's public key.
func Key(account byte) direct.Key { return auth.RealApp().Public([32]byte{account}) }

// AccountPath returns the API path that looks up an account by the public key Key(key).
func AccountPath(key byte) string { return fmt.Sprintf("/v1/accounts?key=%x", Key(key)) }

// DeviceKeyPath returns the API path that looks up a device by the public key Key(key).
func DeviceKeyPath(key byte) string { return fmt.Sprintf("/v1/device-keys/%x", Key(key)) }

// Ledger implements lastseen.Ledger. Each read takes a millisecond.
type Ledger struct {
	// Down makes reads hang.
	Down  atomic.Bool
	Reads atomic.Int64

	mu      sync.Mutex
	records map[string]map[string]any
}

// New returns a fake ledger that is up to date and holds the test's accounts, device and channel.
func New() *Ledger {
	l := &Ledger{records: map[string]map[string]any{
		"/v1/status": {"chain": Chain, "validators": map[string]int{"up": 3, "all": 4}},
		DevicePath:   {"key": Key(Device), "owner": "3"},
		ChannelPath: {
			"state": "open", "payer": "1", "payee": "2", "owner": "3", "deposit": "10000", "settleMs": "3600000",
			"payerKey": Key(Payer),
		},
	}}
	for n := byte(Payer); n <= Stranger; n++ {
		account := map[string]any{"account": fmt.Sprint(n), "key": Key(n)}
		l.records[AccountPath(n)], l.records[fmt.Sprint("/v1/accounts/", n)] = account, account
	}
	return l
}

// Set changes a field of a record.
func (l *Ledger) Set(path, field string, value any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.records[path] == nil {
		l.records[path] = make(map[string]any)
	}
	l.records[path][field] = value
}

// Get implements lastseen.Ledger.
func (l *Ledger) Get(ctx context.Context, path string, into any) error {
	if l.Reads.Add(1); l.Down.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	<-time.After(time.Millisecond)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.records[path] == nil {
		return &client.Problem{Status: http.StatusNotFound}
	}
	data, err := json.Marshal(l.records[path])
	return errors.Join(err, json.Unmarshal(data, into))
}
