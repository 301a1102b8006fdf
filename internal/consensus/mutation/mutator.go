// SPDX-License-Identifier: Apache-2.0

package mutation

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Accomplices are Byzantine nodes that share their keys.
type Accomplices struct {
	Nodes protocols.Group
	// Auth returns the Auth of one of the Nodes for a path, or nil if the host does not provide it.
	Auth func(node protocols.NodeID, path string) protocols.Auth
	// OnMutant, if set, is called with each renewed mutant and the name of its changed field, such as "RECALL.Last".
	OnMutant func(mutant protocols.WireMessage, field string)
}

// Colluder is implemented by adversaries that can use the keys of accomplices.
type Colluder interface {
	// Collude is called before the run starts.
	Collude(*Accomplices)
}

// Mutator mutates the messages of one lane. Its memory is bounded; see maxSamplesPerType and history.
type Mutator struct {
	table       *protocols.MessageTable
	replicas    protocols.Group
	accomplices *Accomplices
	history     history
	samples     map[protocols.Tag][]protocols.WireMessage
	sampledTags []protocols.Tag
}

// New returns a Mutator that signs with the keys of the given nodes.
func New(table *protocols.MessageTable, replicas protocols.Group, a *Accomplices) *Mutator {
	return &Mutator{table: table, replicas: replicas, accomplices: a, samples: make(map[protocols.Tag][]protocols.WireMessage)}
}

// maxSamplesPerType bounds the number of messages of one type that are kept as a source of field values.
const maxSamplesPerType = 8

// Sample offers a sent or received message as a source of field values.
func (x *Mutator) Sample(m protocols.WireMessage, r *rand.Rand) {
	if x.table.Lookup(m.Tag()) == nil {
		return
	}
	list := x.samples[m.Tag()]
	if list == nil {
		x.sampledTags = append(x.sampledTags, m.Tag())
	}
	if len(list) < maxSamplesPerType {
		x.samples[m.Tag()] = append(list, m)
		return
	}
	list[r.IntN(len(list))] = m
}

// Original is a message that is about to be mutated.
type Original struct {
	Message protocols.WireMessage
	// From, To and Path describe the message's transmission. To must not be empty.
	From protocols.NodeID
	To   protocols.Group
	Path string
	// Hasher computes digests.
	Hasher protocols.Hasher
}

// maxAttempts bounds the changes that Mutate tries, because a change may be undecodable or have no effect.
const maxAttempts = 6

// Mutate returns a mutant of o.Message, or nil if it finds none of the given kinds. Equal seeds select the same field
// and the same change in messages of the same shape, so that colluding nodes can send matching mutants.
//
// With the kind [Unauthentic], one mutant in eight keeps its stale authenticators, and one in four its stale digests.
func (x *Mutator) Mutate(o Original, kinds Kinds, seed uint64) protocols.WireMessage {
	mt := x.table.Lookup(o.Message.Tag())
	if mt == nil {
		return nil
	}
	r := rand.New(rand.NewPCG(seed, uint64(mt.Tag)))
	for range maxAttempts {
		ed := editor{Rand: r, mutator: x, original: o}
		authentic := kinds&Unauthentic == 0
		renews, renewsDigests := authentic || r.IntN(8) > 0, authentic || r.IntN(4) > 0
		mutant, field := ed.mutate(mt, kinds)
		if mutant == nil || bytes.Equal(encode(mutant), encode(o.Message)) {
			continue
		}
		if !renews {
			return mutant
		}
		mutant = x.renew(o, mutant, renewsDigests)
		// A change of the signer, for example, can turn the adversary's own part into one that it cannot authenticate.
		if mutant == nil || authentic && x.countForeignParts(o, mutant) > x.countForeignParts(o, Copy(mt, o.Message)) {
			continue
		}
		if x.accomplices.OnMutant != nil {
			x.accomplices.OnMutant(mutant, mt.Name+field)
		}
		return mutant
	}
	return nil
}

// Renew returns a copy of changed, which the caller has derived from o.Message, with renewed MACs and signatures. It
// returns nil if a receiver could not decode the message.
func (x *Mutator) Renew(o Original, changed protocols.WireMessage) protocols.WireMessage {
	if changed == nil || changed.Tag() != o.Message.Tag() {
		return nil
	}
	changed = Copy(x.table.Lookup(changed.Tag()), changed)
	if changed == nil {
		return nil
	}
	return x.renew(o, changed, false)
}

// Usurp returns a copy of another node's message in which o.From is the author, and has signed in the author's place.
// It returns nil if a receiver could not decode the message.
func (x *Mutator) Usurp(o Original, author protocols.NodeID) protocols.WireMessage {
	m := Copy(x.table.Lookup(o.Message.Tag()), o.Message)
	if m == nil {
		return nil
	}
	for _, leaf := range leavesOf(fieldsOf(m)) {
		if len(leaf) != protocols.SignatureSize {
			continue
		}
		if s, ok := x.history.statement(leaf); ok && s.signer == author {
			if a := x.accomplices.Auth(o.From, o.Path); a != nil {
				s.signer, s.path = o.From, o.Path
				copy(leaf, a.Sign(s.tag, s.digest))
				x.history.addAuthenticator(leaf, s)
			}
		}
	}
	o.Message = Copy(x.table.Lookup(m.Tag()), m)
	if author.IsReplica() {
		ReplaceAuthor(m, author, o.From)
	}
	return x.Renew(o, m)
}

// Copy returns a deep copy of m without cached digests, or nil if a receiver could not decode m.
func Copy(mt *protocols.MessageType, m protocols.WireMessage) protocols.WireMessage {
	return decode(mt, encode(m))
}

// encode returns nil if m cannot be encoded.
func encode(m protocols.WireMessage) []byte {
	body, err := m.MarshalMsg(make([]byte, 0, m.Msgsize()))
	if err != nil {
		return nil
	}
	return body
}

// decode returns nil if body is not a valid encoding.
func decode(mt *protocols.MessageType, body []byte) protocols.WireMessage {
	m, err := protocols.DecodeMessage(mt, body)
	if err != nil {
		return nil
	}
	return m
}

func (x *Mutator) holdsKeysOf(id protocols.NodeID) bool {
	return slices.Contains(x.accomplices.Nodes, id)
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }
