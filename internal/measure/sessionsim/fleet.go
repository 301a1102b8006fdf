// SPDX-License-Identifier: Apache-2.0

package sessionsim

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/protocols"
)

// Names of the invariants; see the package comment.
const (
	Authorisation = "authorisation"
	AtMostOnce    = "at-most-once"
	StoredResult  = "stored-result"
	Session       = "session"
)

// Devices and administrators sign for clusterID. A change needs two of the three administrators.
const (
	clusterID          = 7
	administratorCount = 3
	neededApprovals    = 2
)

// Config configures a Fleet.
type Config struct {
	Scheme protocols.AppScheme
	// Gateways holds the first node id of each gateway.
	Gateways protocols.Group
	// Timeout is the time after which a device first resends a request, to the next gateway.
	Timeout time.Duration
	// Instances is the protocol's Entry.BaseInstances.
	Instances []string
	// BundleInterval is the protocol's option "bundle_interval".
	BundleInterval time.Duration
	// Now returns the simulator's time.
	Now func() protocols.Time
}

// Fleet holds the keys of one run, and the record of what they have signed.
type Fleet struct {
	cfg Config
	// Counts tells which cases the agreed order has reached.
	Counts Counts

	keyCount, requestCount int
	signedRequests         map[string]*signedRequest // by encoding
	approvedChanges        map[string][]keyChange    // by encoding
	retiredKeys            []*key                    // keys that correct devices have replaced, and attackers may use
	deviceStates           map[protocols.NodeID]*deviceState
	acceptedResults        []acceptedResult
	violations             []protocols.Violation // at most one
}

// Counts holds the number of requests of each kind in the agreed order.
type Counts struct{ Executed, Retried, Forged, Revoked, Deferred int }

// key is a device's key pair.
type key struct {
	seed   [32]byte
	public device.Key
	name   string
	// lastSequence is the sequence number that the key's holder has used last.
	lastSequence uint64
}

// signedRequest is a request that a key's holder has signed for this cluster.
type signedRequest struct {
	key         *key
	sequence    uint64
	op, encoded []byte
}

func (r *signedRequest) String() string {
	return fmt.Sprintf("request %d of %s", r.sequence, r.key.name)
}

// keyChange enrols or revokes a key.
type keyChange struct {
	key    *key
	revoke bool
}

// NewFleet returns a fleet without keys.
func NewFleet(c Config) *Fleet {
	return &Fleet{
		cfg: c, signedRequests: make(map[string]*signedRequest), approvedChanges: make(map[string][]keyChange),
		deviceStates: make(map[protocols.NodeID]*deviceState),
	}
}

func administratorSeed(i int) [32]byte { return [32]byte{'a', byte(i)} }

func newAuthority(scheme protocols.AppScheme) *device.Authority {
	a := &device.Authority{Cluster: clusterID, Approvals: neededApprovals}
	for i := range administratorCount {
		a.Administrators = append(a.Administrators, scheme.Public(administratorSeed(i)))
	}
	return a
}

func (f *Fleet) newKey() *key {
	f.keyCount++
	k := &key{seed: [32]byte{'d'}, name: "device-" + strconv.Itoa(f.keyCount)}
	binary.BigEndian.PutUint64(k.seed[1:], uint64(f.keyCount))
	k.public = f.cfg.Scheme.Public(k.seed)
	return k
}

// signFor signs a new operation for any cluster, without recording it.
func (f *Fleet) signFor(cluster uint64, k *key, sequence uint64, resultSize int) *device.Request {
	f.requestCount++
	r := &device.Request{Cluster: cluster, Sequence: sequence, Key: k.public, Op: newOperation(resultSize, f.requestCount)}
	r.Signature = f.cfg.Scheme.Sign(k.seed, r.Message())
	return r
}

// sign signs and records a new operation.
func (f *Fleet) sign(k *key, sequence uint64, resultSize int) *signedRequest {
	r := f.signFor(clusterID, k, sequence, resultSize)
	signed := &signedRequest{key: k, sequence: sequence, op: r.Op, encoded: r.Encode()}
	f.signedRequests[string(signed.encoded)] = signed
	return signed
}

// signChange returns a change with the approvals of any keys, without recording it.
func (f *Fleet) signChange(cluster uint64, changes []keyChange, seeds ...[32]byte) *device.Change {
	c := new(device.Change)
	for _, x := range changes {
		e := device.Entry{Key: x.key.public}
		if !x.revoke {
			e.Name = x.key.name
		}
		c.Entries = append(c.Entries, e)
	}
	for _, seed := range seeds {
		c.Approvals = append(c.Approvals, device.Approval{
			Administrator: f.cfg.Scheme.Public(seed), Signature: f.cfg.Scheme.Sign(seed, device.ChangeMessage(cluster, c.Entries)),
		})
	}
	return c
}

// approve records a change that enough administrators approve, and returns its encoding.
func (f *Fleet) approve(changes ...keyChange) []byte {
	op := f.signChange(clusterID, changes, administratorSeed(1), administratorSeed(2)).Encode()
	f.approvedChanges[string(op)] = changes
	return op
}

// report records a violation, unless there is one already.
func (f *Fleet) report(invariant string, node protocols.NodeID, format string, args ...any) {
	if f.violations == nil {
		f.violations = []protocols.Violation{
			{Invariant: invariant, At: f.cfg.Now(), Node: node, Detail: fmt.Sprintf(format, args...)},
		}
	}
}
