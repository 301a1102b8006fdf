// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism real processes ask for keys from several goroutines; the map is a cache of pure results

package gateway

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/app/bundle"
	"github.com/edgebft/edgebft/protocols"
)

// Bounds of Options.
const (
	MaxCount = 1024
	MaxBatch = 4096
	MaxWait  = time.Hour
)

// Options are the settings of a user; the zero value is no gateways.
type Options struct {
	// Count of gateways, 0..MaxCount.
	Count int
	// Anchored gateways write a Merkle root of readings to the ledger, others the
	// transactions themselves.
	Anchored bool
	// Batch is how many transactions go into one request at most, 1..MaxBatch. Delay is how
	// long the first of them waits for others, 0..MaxWait.
	Batch int
	Delay time.Duration
	// Patience is how long a device waits for a gateway before it asks another one, above 0
	// and up to MaxWait. It doubles with every silent gateway, up to 16 times that.
	Patience time.Duration
	// CheckPPM is the number of answers in a million that a device has confirmed by another gateway.
	CheckPPM int
	// Edge is the protocol's option "edge": gateways pack their requests, and keep several in flight.
	Edge bool
	// Portals replaces the gateways of this package by the portals of the marketplace. Batch and Delay then apply
	// to the HTTP requests of each client host, and devices check no answers. Unbundled portals send each transaction
	// as a request, as they do before version 7 of the ledger's rules.
	Portals, Unbundled bool
}

// Defaults of Options.
const (
	DefaultBatch    = 100
	DefaultDelay    = 50 * time.Millisecond
	DefaultPatience = 2 * time.Second
	DefaultCheckPPM = 10_000
)

// Check returns an error if an option is out of bounds.
func (o *Options) Check() error {
	switch {
	case o.Count < 0 || o.Count > MaxCount:
		return fmt.Errorf("%d gateways; allowed is 1 to %d", o.Count, MaxCount)
	case o.Count == 0:
		return nil
	case o.Portals && o.Count > maxPortals:
		return fmt.Errorf("%d portals; a cluster has at most %d", o.Count, maxPortals)
	case o.Portals && o.Batch > bundle.MaxTransactions:
		return fmt.Errorf("batch size %d; a portal accepts at most %d transactions at once", o.Batch, bundle.MaxTransactions)
	case o.Batch < 1 || o.Batch > MaxBatch:
		return fmt.Errorf("gateway batch size %d; allowed is 1 to %d", o.Batch, MaxBatch)
	case o.Delay < 0 || o.Delay > MaxWait:
		return fmt.Errorf("gateway batch delay %v; allowed is 0s to %v", o.Delay, MaxWait)
	case o.Patience <= 0 || o.Patience > MaxWait:
		return fmt.Errorf("device timeout %v; allowed is 1ns to %v", o.Patience, MaxWait)
	case o.Patience <= o.Delay:
		return fmt.Errorf("device timeout %v is too short for the gateway batch delay %v; raise the timeout", o.Patience, o.Delay)
	case o.CheckPPM < 0 || o.CheckPPM > 1_000_000:
		return fmt.Errorf("devices check %d replies per million; allowed is 0 to 1000000", o.CheckPPM)
	}
	return nil
}

// Config is common to devices, gateways and ledger.
type Config struct {
	Options
	// Devices are the clients from protocols.FirstClient on.
	Devices int
	// Chain is bound into signatures, which Scheme makes and checks.
	Chain  uint64
	Scheme protocols.AppScheme
	// Signed says that operations carry signatures of their own, by which the application distinguishes them.
	// Then devices do not sign them again.
	Signed bool
	// Collector says that the client after the last device, which advances ledger time, also sends its operations
	// through the gateways.
	Collector bool

	gateways protocols.Group
	keys     *sync.Map // public keys by kind and number
	stats    *Stats
}

// Stats are sums over all devices and gateways of a run.
type Stats struct {
	// Requests of gateways to the ledger, their Bytes, and the Transactions or readings in them.
	Requests, Bytes, Transactions uint64
	// Silent counts how often a device gave up waiting for a gateway, Checks the answers that it had
	// confirmed, and Liars how often a device found out that a gateway lied.
	Silent, Checks, Liars uint64
}

// Add adds other counters.
func (s *Stats) Add(o Stats) {
	s.Requests, s.Bytes, s.Transactions = s.Requests+o.Requests, s.Bytes+o.Bytes, s.Transactions+o.Transactions
	s.Silent, s.Checks, s.Liars = s.Silent+o.Silent, s.Checks+o.Checks, s.Liars+o.Liars
}

// Report enters them among the counters of a result.
func (s Stats) Report(all map[string]uint64) {
	all["gateway_requests"], all["gateway_transactions"] = s.Requests, s.Transactions
	all["gateway_silent"], all["gateway_checks"], all["gateway_lies"] = s.Silent, s.Checks, s.Liars
}

// New completes a configuration. The devices and gateways that share one run on one goroutine, and so does whoever
// calls Stats; ledgers may run on any.
func New(c Config) (*Config, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	if c.Count == 0 || c.Devices < 1 || c.Scheme == nil {
		return nil, fmt.Errorf("gateway: %d gateways for %d devices; at least one of each and a signature scheme are required", c.Count, c.Devices)
	}
	c.stats, c.keys = new(Stats), new(sync.Map)
	for i := range c.Count {
		c.gateways = append(c.gateways, c.IDs(i)[0])
	}
	return &c, nil
}

// senders is the number of clients that ask gateways.
func (c *Config) senders() int {
	if c.Collector {
		return c.Devices + 1
	}
	return c.Devices
}

// Fork returns the same configuration with counters of its own, for the nodes of another goroutine.
func (c *Config) Fork() *Config {
	x := *c
	x.stats = new(Stats)
	return &x
}

// AddStats counts the events of portals and of their devices.
func (c *Config) AddStats(s Stats) { c.stats.Add(s) }

// Stats returns the counters so far.
func (c *Config) Stats() Stats { return *c.stats }

// Gateways returns their ids.
func (c *Config) Gateways() protocols.Group { return c.gateways }

// seed returns the seed of the key that a device or gateway signs entries with. It is public: experiments play
// all of them.
func (c *Config) seed(k kind, who uint32) [32]byte {
	b := append([]byte(magic), byte(k))
	b = binary.BigEndian.AppendUint64(b, c.Chain)
	return sha256.Sum256(binary.BigEndian.AppendUint32(b, who))
}

// key returns the public key.
func (c *Config) key(k kind, who uint32) [32]byte {
	at := uint64(k)<<32 | uint64(who)
	if key, ok := c.keys.Load(at); ok {
		return key.([32]byte)
	}
	key := c.Scheme.Public(c.seed(k, who))
	c.keys.Store(at, key)
	return key
}

// sign signs an entry and charges for it.
func (c *Config) sign(a protocols.Auth, e *entry) {
	a.Charge(protocols.OpSign, 0)
	sig := c.Scheme.Sign(c.seed(e.kind, e.who), e.signed(c.Chain))
	e.signature = sig[:]
}

// authentic returns the check of an entry's signature. due is false if it needs none, ok is false if it cannot
// be right.
func (c *Config) authentic(e *entry) (check protocols.SigCheck, due, ok bool) {
	if e.number == 0 {
		return check, false, false
	}
	switch e.kind {
	case transaction:
		if e.who >= uint32(c.senders()) {
			return check, false, false
		}
		if c.Signed {
			return check, false, len(e.signature) == 0
		}
	case anchor:
		if e.who >= uint32(c.Count) || len(e.body) != anchorSize {
			return check, false, false
		}
	case lookup:
		return check, false, e.who < uint32(c.Count) && len(e.body) == 0 && len(e.signature) == 0
	default:
		return check, false, false
	}
	if len(e.signature) == 0 {
		return check, false, false
	}
	return protocols.SigCheck{Key: c.key(e.kind, e.who), Message: e.signed(c.Chain), Signature: e.signature}, true, true
}
