// SPDX-License-Identifier: Apache-2.0

package kit_test

//go:generate go run github.com/edgebft/edgebft/cmd/codecgen

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

const (
	tagProposal protocols.Tag = 0xF001 + iota
	tagVote
	tagCommit
)

type proposal struct {
	Slot  uint64
	Batch []protocols.Request
}

type vote struct {
	Slot      uint64
	ID        protocols.Digest
	Signature []byte
}

type commit struct {
	Proposal proposal
	Votes    kit.Certificate
}

func (*proposal) Tag() protocols.Tag { return tagProposal }
func (*vote) Tag() protocols.Tag     { return tagVote }
func (*commit) Tag() protocols.Tag   { return tagCommit }
