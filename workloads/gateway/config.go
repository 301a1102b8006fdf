// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism real processes ask for keys from several goroutines; the map is a cache of pure results

package gateway

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

// Bounds of Options.
const (
	MaxCount = 1024
	MaxBatch = 4096
	MaxWait  = time.Hour
)

// Options holds the user-configurable settings. The zero value disables gateways.
type Options struct {
	// Count is the number of gateways, 0..MaxCount.
	Count int
	// Anchored makes gateways write a Merkle root of readings to the ledger instead of the transactions themselves.
	Anchored bool
	// Batch is the maximum number of transactions per request, 1..MaxBatch. Delay is how long the first transaction waits
	// for the batch to fill, 0..MaxWait.
	Batch int
	Delay time.Duration
	// Patience is the timeout after which a device fails over to another gateway; it must be positive and at most
	// MaxWait. The timeout doubles with each unresponsive gateway, up to 16 times its initial value.
	Patience time.Duration
	// CheckPPM is the share of replies, in parts per million, that a device cross-checks with another gateway.
	CheckPPM int
	// Edge is the protocol's option "edge". If it is set, gateways use a compact request encoding and keep several
	// requests in flight.
	Edge bool
	// Pipelined gives gateways the batching policy of a portal, with any options of the protocol.
	Pipelined bool
	// Portals replaces the gateways of this package with the marketplace's portals. Batch and Delay then apply to the
	// HTTP requests of each client host, and devices do not cross-check replies.
	//
	// Unbundled makes the portals send each transaction as a separate request, as they do before version 7 of the
	// ledger's rules.
	Portals, Unbundled bool
	// BundleInterval is the protocol's option "bundle_interval". Only portals keep it.
	BundleInterval time.Duration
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

// Config is the configuration shared by the devices, the gateways and the ledger.
type Config struct {
	Options
	// Devices is the number of devices. Their client IDs start at protocols.FirstClient.
	Devices int
	// Chain is the chain ID that signatures cover. Scheme creates and verifies the signatures.
	Chain  uint64
	Scheme protocols.AppScheme
	// Signed is true if operations carry their own signatures, by which the application identifies them. Devices then do
	// not sign the operations again.
	Signed bool
	// Collector is true if the client that advances ledger time also sends its operations through the gateways. That
	// client's ID follows the last device's ID.
	Collector bool

	gateways   protocols.Group
	publicKeys *sync.Map // public keys by kind and number
	stats      *Stats
}

// Stats holds totals over all devices and gateways of a run.
type Stats struct {
	// Requests counts the gateways' requests to the ledger. Bytes is their total size, and Transactions counts the
	// transactions or readings in them.
	Requests, Bytes, Transactions uint64
	// Silent counts how often a device timed out waiting for a gateway. The field Checks counts the cross-checked
	// replies, and Liars counts how often a device detected a false reply.
	Silent, Checks, Liars uint64
}

// Add adds the counters of o to s.
func (s *Stats) Add(o Stats) {
	s.Requests, s.Bytes, s.Transactions = s.Requests+o.Requests, s.Bytes+o.Bytes, s.Transactions+o.Transactions
	s.Silent, s.Checks, s.Liars = s.Silent+o.Silent, s.Checks+o.Checks, s.Liars+o.Liars
}

// Report stores the statistics in a result's counter map.
func (s Stats) Report(all map[string]uint64) {
	all["gateway_requests"], all["gateway_transactions"] = s.Requests, s.Transactions
	all["gateway_silent"], all["gateway_checks"], all["gateway_lies"] = s.Silent, s.Checks, s.Liars
}

// New validates and initializes a configuration. All devices and gateways that share it, and callers of Stats, must run
// on one goroutine. Ledgers may run on any goroutine.
func New(c Config) (*Config, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	if c.Count == 0 || c.Devices < 1 || c.Scheme == nil {
		return nil, fmt.Errorf("gateway: %d gateways for %d devices; at least one of each and a signature scheme are required", c.Count, c.Devices)
	}
	c.stats, c.publicKeys = new(Stats), new(sync.Map)
	for i := range c.Count {
		c.gateways = append(c.gateways, c.IDs(i)[0])
	}
	return &c, nil
}

// senderCount returns the number of clients that send through gateways.
func (c *Config) senderCount() int {
	if c.Collector {
		return c.Devices + 1
	}
	return c.Devices
}

// Fork returns a copy of the configuration with separate counters, for the nodes of another goroutine.
func (c *Config) Fork() *Config {
	x := *c
	x.stats = new(Stats)
	return &x
}

// AddStats adds s to the counters. Portals and their devices use it to report their events.
func (c *Config) AddStats(s Stats) { c.stats.Add(s) }

// Stats returns the counters so far.
func (c *Config) Stats() Stats { return *c.stats }

// Gateways returns the gateways' IDs.
func (c *Config) Gateways() protocols.Group { return c.gateways }

// seed returns the seed of the key with which a device or gateway signs entries. The seed is not secret, because an
// experiment runs all devices and gateways itself.
func (c *Config) seed(k kind, signer uint32) [32]byte {
	b := append([]byte(magic), byte(k))
	b = binary.BigEndian.AppendUint64(b, c.Chain)
	return sha256.Sum256(binary.BigEndian.AppendUint32(b, signer))
}

// publicKey returns the public key of a device or gateway.
func (c *Config) publicKey(k kind, signer uint32) [32]byte {
	at := uint64(k)<<32 | uint64(signer)
	if key, ok := c.publicKeys.Load(at); ok {
		return key.([32]byte)
	}
	key := c.Scheme.Public(c.seed(k, signer))
	c.publicKeys.Store(at, key)
	return key
}

// sign signs an entry, and charges the CPU cost of signing to the node.
func (c *Config) sign(a protocols.Auth, e *entry) {
	a.Charge(protocols.OpSign, 0)
	sig := c.Scheme.Sign(c.seed(e.kind, e.owner), e.signedBytes(c.Chain))
	e.signature = sig[:]
}

// signatureCheck returns the signature check for an entry. needed is false if the entry requires no check, and ok is
// false if the entry is invalid regardless of the check.
func (c *Config) signatureCheck(e *entry) (check protocols.SigCheck, needed, ok bool) {
	if e.number == 0 {
		return check, false, false
	}
	switch e.kind {
	case kindTransaction:
		if e.owner >= uint32(c.senderCount()) {
			return check, false, false
		}
		if c.Signed {
			return check, false, len(e.signature) == 0
		}
	case kindAnchor:
		if e.owner >= uint32(c.Count) || len(e.body) != anchorSize {
			return check, false, false
		}
	case kindLookup:
		return check, false, e.owner < uint32(c.Count) && len(e.body) == 0 && len(e.signature) == 0
	default:
		return check, false, false
	}
	if len(e.signature) == 0 {
		return check, false, false
	}
	return protocols.SigCheck{Key: c.publicKey(e.kind, e.owner), Message: e.signedBytes(c.Chain), Signature: e.signature}, true, true
}
