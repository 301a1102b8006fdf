// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

// Checker is a light client: it accepts only records certified by f+1 validators. A portal can still serve stale state;
// to detect this, compare the ledger height, which each read returns as "applied", between two portals or over time.
// The Checker follows reconfigurations from its initial validators to the current ones, and then rejects certificates
// from earlier epochs.
type Checker struct {
	// Cluster is the cluster ID, and Validators holds the validators' signature verification keys. Both are in
	// cluster.yaml, where each key is in a field named "verify".
	Cluster    uint64
	Validators [][32]byte
	// Faults is the number of Byzantine validators to tolerate: f in the genesis. Zero selects the largest value that
	// any protocol allows, (n-1)/2, so that omitting it never weakens the check. Use -1 for a genesis with f = 0.
	Faults int

	latestEpoch atomic.Pointer[epoch.Record] // the latest verified epoch
}

// proof is the Merkle proof and certificate that a portal returns for a request with proof=1.
type proof struct {
	Value    *string
	Leaves   uint64 `json:",string"`
	Siblings []string
	Other    *struct{ Path, Value string }

	Certificate struct {
		Applied            uint64 `json:",string"`
		Epoch              uint64 `json:",string"`
		Block, Root, State string
		Signatures         []signature
	}
}

// Account reads an account. The result "applied" is the ledger height: the number of operations that the record
// reflects. A bundle of transactions counts as one operation.
func (k *Checker) Account(ctx context.Context, c *Client, number uint64) (a market.Account, applied uint64, err error) {
	applied, err = k.read(ctx, c, fmt.Sprintf("/v1/accounts/%d?proof=1", number), market.NewQuery(market.QueryAccount|market.QueryProof, number), &a)
	return a, applied, err
}

// Device reads a device.
func (k *Checker) Device(ctx context.Context, c *Client, id market.ID) (d market.Device, applied uint64, err error) {
	applied, err = k.read(ctx, c, fmt.Sprintf("/v1/devices/%x?proof=1", id), market.NewQuery(market.QueryDevice|market.QueryProof, id), &d)
	return d, applied, err
}

// Grant reads an account's access grant for a device or topic.
func (k *Checker) Grant(ctx context.Context, c *Client, object market.ID, account uint64) (g market.Grant, applied uint64, err error) {
	applied, err = k.read(ctx, c, fmt.Sprintf("/v1/grants/%x/%d?proof=1", object, account), market.NewQuery(market.QueryGrant|market.QueryProof, object, account), &g)
	return g, applied, err
}

// ErrAbsent reports that the record is proven not to exist.
var ErrAbsent = errors.New("the record does not exist")

// ErrRetired reports that a response predates a reconfiguration that the Checker has verified. Retry, or use another
// portal.
var ErrRetired = errors.New("the portal's certificate is signed by former validators")

// read fetches a record, verifies its proof and decodes the certified bytes. It ignores the rest of the response.
func (k *Checker) read(ctx context.Context, c *Client, path string, query []byte, into market.Record) (uint64, error) {
	var answer struct{ Proof *proof }
	err := c.Get(ctx, path, &answer)
	if p := asProblem(err); p != nil && p.proof != nil {
		answer.Proof, err = p.proof, nil
	}
	if err != nil {
		return 0, err
	}
	if answer.Proof == nil {
		return 0, errors.New("the portal gave no proof")
	}
	p := answer.Proof
	validators, err := k.validatorsOfEpoch(ctx, c, p.Certificate.Epoch)
	if err != nil {
		return 0, err
	}
	if validators.Epoch > p.Certificate.Epoch {
		return 0, fmt.Errorf("%w: it is from epoch %d, but epoch %d has begun", ErrRetired, p.Certificate.Epoch, validators.Epoch)
	}
	root, err := k.certifiedRoot(validators, p)
	if err != nil {
		return 0, err
	}
	var value []byte
	if p.Value != nil {
		if value, err = hex.DecodeString(*p.Value); err != nil {
			return 0, fmt.Errorf("proof: %w", err)
		}
	}
	proven := market.Proof{Count: p.Leaves}
	for _, s := range p.Siblings {
		h, err := parseHash(s)
		if err != nil {
			return 0, err
		}
		proven.Siblings = append(proven.Siblings, h)
	}
	if p.Other != nil {
		proven.Other = true
		if proven.OtherPath, err = parseHash(p.Other.Path); err == nil {
			proven.OtherValue, err = parseHash(p.Other.Value)
		}
		if err != nil {
			return 0, err
		}
	}
	table, key := market.LeafOf(query)
	if err := proven.Verify(root, table, key, value); err != nil {
		return 0, fmt.Errorf("the portal's response does not match the certified state: %w", err)
	}
	if value == nil {
		return p.Certificate.Applied, ErrAbsent
	}
	return p.Certificate.Applied, market.DecodeRecord(value, into)
}

func parseHash(s string) (h market.Hash, err error) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(h) {
		return h, fmt.Errorf("proof: %q is not a hash of 64 hexadecimal digits", s)
	}
	return market.Hash(b), nil
}

// certifiedRoot verifies that f+1 validators signed the proof's certificate, and returns the certified state root.
func (k *Checker) certifiedRoot(validators *epoch.Record, p *proof) (market.Hash, error) {
	c := &p.Certificate
	block, err := parseHash(c.Block)
	if err != nil {
		return block, err
	}
	root, err := parseHash(c.Root)
	if err != nil {
		return root, err
	}
	state, err := parseHash(c.State)
	if err != nil {
		return state, err
	}
	signed := []byte("edgebft/certificate/v1")
	plain := c.Epoch == 0 && state == market.Hash{}
	if !plain {
		signed = binary.BigEndian.AppendUint64([]byte("edgebft/certificate/v2"), c.Epoch)
	}
	signed = binary.BigEndian.AppendUint64(signed, c.Applied)
	signed = append(append(signed, block[:]...), root[:]...)
	if !plain {
		signed = append(signed, state[:]...)
	}
	if good := k.countCertifiers(validators, c.Signatures, signed); good <= int(validators.F) {
		return root, fmt.Errorf("%d of these validators signed the portal's certificate; %d are needed", good, validators.F+1)
	}
	return root, nil
}
