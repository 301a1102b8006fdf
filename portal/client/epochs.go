// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// signature is a validator's signature in a portal's response.
type signature struct {
	Validator uint32
	Signature string
}

// epochLink is a portal's encoding of the signed reconfiguration that ends an epoch.
type epochLink struct {
	Applied       uint64 `json:",string"`
	State, Record string
	Signatures    []signature
}

// validatorsOfEpoch returns the validator set of the requested epoch, or of a later epoch that was already verified.
func (k *Checker) validatorsOfEpoch(ctx context.Context, c *Client, want uint64) (*epoch.Record, error) {
	r := k.latestEpoch.Load()
	if r == nil {
		n := len(k.Validators)
		if n == 0 || k.Faults < -1 || k.Faults >= n {
			return nil, fmt.Errorf("a Checker with %d Validators cannot tolerate %d Faults; take both from the genesis",
				n, k.Faults)
		}
		r = &epoch.Record{F: uint32(max(cmp.Or(k.Faults, (n-1)/2), 0))}
		for i, key := range k.Validators {
			r.Members = append(r.Members, epoch.Member{ID: protocols.NodeID(i), Verify: key})
		}
	}
	for r.Epoch < want {
		var answer struct{ Links []epochLink }
		if err := c.Get(ctx, fmt.Sprintf("/v1/epochs?from=%d", r.Epoch), &answer); err != nil {
			return nil, err
		}
		if len(answer.Links) == 0 {
			return nil, fmt.Errorf("the portal's certificate is from epoch %d, but the proof of the reconfiguration that ended epoch %d is missing", want, r.Epoch)
		}
		for i := range answer.Links[:min(uint64(len(answer.Links)), want-r.Epoch)] {
			var err error
			if r, err = k.verifyEpochLink(r, &answer.Links[i]); err != nil {
				return nil, err
			}
			k.storeEpochIfNewer(r)
		}
	}
	return r, nil
}

func (k *Checker) storeEpochIfNewer(r *epoch.Record) {
	for {
		if old := k.latestEpoch.Load(); old != nil && old.Epoch >= r.Epoch || k.latestEpoch.CompareAndSwap(old, r) {
			return
		}
	}
}

// verifyEpochLink verifies the reconfiguration that ends epoch r, and returns the next validator set.
//
// It requires f+1 valid signatures, as for a block, although the reconfiguration carries more. Requiring all of them
// would be wrong: a Byzantine validator can craft a signature that the replicas accept but ed25519.Verify rejects.
func (k *Checker) verifyEpochLink(r *epoch.Record, l *epochLink) (*epoch.Record, error) {
	record, err := hex.DecodeString(l.Record)
	if err != nil {
		return nil, fmt.Errorf("reconfiguration after epoch %d: %w", r.Epoch, err)
	}
	state, err := parseHash(l.State)
	if err != nil {
		return nil, err
	}
	next := sha256.Sum256(append([]byte("edgebft/epoch/record/v1"), record...))
	signed := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte("edgebft/epoch/handover/v1"), r.Epoch), l.Applied)
	signed = append(append(signed, state[:]...), next[:]...)
	byNumber := func(n uint32) *epoch.Member { return r.Member(protocols.NodeID(n)) }
	if good := k.countSigners(l.Signatures, byNumber, epoch.TagHandover, epoch.Path, signed); good <= int(r.F) {
		return nil, fmt.Errorf("%d of the validators of epoch %d signed the portal's reconfiguration record; %d are needed", good, r.Epoch, r.F+1)
	}
	after := new(epoch.Record)
	if _, err := after.UnmarshalMsg(record); err != nil || after.Epoch != r.Epoch+1 {
		return nil, fmt.Errorf("this release cannot decode the validator set of epoch %d", r.Epoch+1)
	}
	return after, nil
}

// countCertifiers counts the validators of an epoch that signed a certificate. Certificates identify validators by
// their index in the member list.
func (k *Checker) countCertifiers(r *epoch.Record, list []signature, signed []byte) int {
	path := ""
	if r.Epoch > 0 {
		path = "e" + strconv.FormatUint(r.Epoch, 10)
	}
	return k.countSigners(list, func(index uint32) *epoch.Member {
		if int64(index) >= int64(len(r.Members)) {
			return nil
		}
		return &r.Members[index]
	}, smr.TagCertify, path, signed)
}

// countSigners returns the number of distinct validators whose signature over the given bytes is valid.
func (k *Checker) countSigners(list []signature, memberOf func(uint32) *epoch.Member, t protocols.Tag, path string, signed []byte) int {
	digest := sha256.Sum256(signed)
	good := map[protocols.NodeID]bool{}
	for _, s := range list {
		signature, err := hex.DecodeString(s.Signature)
		v := memberOf(s.Validator)
		if err != nil || v == nil {
			continue
		}
		// The signed message consists of cluster ID, message type, signer, receiver (none), digest and path.
		m := binary.BigEndian.AppendUint64([]byte("edgebft/1s\x02"), k.Cluster)
		m = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(m, uint16(t)), uint32(v.ID))
		m = append(append(m, 0xff, 0xff, 0xff, 0xff), digest[:]...)
		m = append(binary.BigEndian.AppendUint32(m, uint32(len(path))), path...)
		if ed25519.Verify(v.Verify[:], m, signature) {
			good[v.ID] = true
		}
	}
	return len(good)
}
