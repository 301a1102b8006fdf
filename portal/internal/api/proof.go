// SPDX-License-Identifier: Apache-2.0

package api

import (
	"net/http"

	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// proof proves the presence or absence of a record to a client that has the validators' keys.
// docs/reference/http-api.md describes how to verify it.
type proof struct {
	Table    uint8
	Key      plain.Hex
	Value    plain.Hex     `json:"value,omitempty" doc:"The record's bytes; none if there is no such record."`
	Leaves   uint64        `doc:"Number of leaves of the state tree."`
	Siblings []market.Hash `doc:"From the root down."`
	// Other may be set in a proof of absence. It is the Merkle leaf that occupies the position of the absent record.
	Other       *otherLeaf `json:"other,omitempty"`
	Certificate certificate
}

type otherLeaf struct{ Path, Value market.Hash }

// certificate is the validators' signed statement about a block.
type certificate struct {
	Applied     uint64
	Block, Root market.Hash
	Epoch       uint64
	State       market.Hash
	Signatures  []certifier `doc:"Validators are identified by their index in the epoch."`
}

// certifier is one validator's signature in a certificate or a handover.
type certifier struct {
	Validator int32
	Signature plain.Hex
}

func certificateOf(c *smr.Certificate) certificate {
	x := certificate{Applied: c.Applied, Block: market.Hash(c.Block), Root: market.Hash(c.Root), Epoch: c.Epoch, State: market.Hash(c.State)}
	for i, signer := range c.Signers {
		x.Signatures = append(x.Signatures, certifier{int32(signer), c.Signatures[i]})
	}
	return x
}

// prove reads a record together with its proof. ok is false if the proof shows that the record does not exist.
func (s *server) prove(kind market.QueryKind, key []any, into market.Record) (f recordMeta, ok bool, err error) {
	query := market.NewQuery(kind|market.QueryProof, key...)
	answer, c := s.ledger.Prove(query)
	if len(c.Signers) == 0 {
		return f, false, &problem{Status: http.StatusConflict, Detail: s.noProofReason()}
	}
	p, err := market.DecodeProven(query, answer)
	if err != nil {
		return f, false, err
	}
	x := &proof{Leaves: p.Proof.Count, Siblings: p.Proof.Siblings, Certificate: certificateOf(&c)}
	var name, value []byte
	x.Table, name, value = p.Leaf()
	x.Key, x.Value = name, value
	if p.Proof.Other {
		x.Other = &otherLeaf{p.Proof.OtherPath, p.Proof.OtherValue}
	}
	f = recordMeta{Applied: p.Applied, Proof: x}
	if !p.Found {
		return f, false, nil
	}
	return f, true, market.DecodeRecord(p.Body, into)
}
