// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/protocols"
)

// Proof shows that a key of an edgebft.Store had a value in the state with a given root.
type Proof struct {
	Key string
	// Value is nil if the key was absent.
	Value []byte
	// Root is the store's root after Applied operations.
	Root    protocols.Digest
	Applied uint64
	// Path is the Merkle path from the key to Root, in the format of docs/reference/followers.md.
	Path json.RawMessage
}

// Prove reads a key of an edgebft.Store with its verified Merkle proof. The read is ordered like an Invoke, so it is
// linearizable and works on every protocol, without followers. The replicas' replies authenticate the Merkle root only
// to this client, not to a third party. For a root that the replicas have signed, use a [Reader]. Prove fails if value
// and proof together exceed 1 MiB.
func (c *Client) Prove(ctx context.Context, key string) (*Proof, error) {
	result, err := c.Invoke(ctx, []byte(keyproof.Operation+key))
	if err != nil {
		return nil, err
	}
	h, root, value, err := keyproof.DecodeResult(result)
	if err == nil {
		err = h.Proof.Verify(root, h.Applied, key, value)
	}
	if err != nil {
		return nil, fmt.Errorf("proving %.64q: %w", key, err)
	}
	path, _ := json.Marshal(h.Proof) // encoding a proof cannot fail
	return &Proof{Key: key, Value: value, Root: root, Applied: h.Applied, Path: path}, nil
}

// Verify checks Key, Value and Applied against a root that the caller trusts. It ignores the field Root.
func (p *Proof) Verify(root protocols.Digest) error {
	var path keyproof.Proof
	if err := json.Unmarshal(p.Path, &path); err != nil {
		return fmt.Errorf("malformed proof: %w", err)
	}
	return path.Verify(root, p.Applied, p.Key, p.Value)
}
