// SPDX-License-Identifier: Apache-2.0

package mutation

import (
	"hash/fnv"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Kinds is a set of kinds of change.
type Kinds uint8

// Kinds of change.
const (
	// Value changes a number, a flag or a byte string.
	Value Kinds = 1 << iota
	// Seen copies a value from another field or message, or appends such a value to a list.
	Seen
	// Empty removes all entries of a list.
	Empty
	// Short removes entries from a list.
	Short
	// Repeat repeats or reorders the entries of a list.
	Repeat
	// Request changes a client's request.
	Request
	// Unauthentic extends the other kinds to a message's authenticators, and sometimes leaves authenticators or digest
	// fields stale. Such mutants test that the receiver verifies them.
	Unauthentic

	// Content allows every change of a message's content. Any allows every kind.
	Content = Value | Seen | Empty | Short | Repeat | Request
	Any     = Content | Unauthentic
)

// editor makes one change to a message.
type editor struct {
	*rand.Rand
	mutator  *Mutator
	original Original
}

// kindsFor returns the kinds of change that suit a field. A kind that is listed twice is drawn twice as often.
func kindsFor(f field, allowed Kinds) (kinds []Kinds) {
	switch {
	case hasType[protocols.Request](f):
		kinds = []Kinds{Request, Request, Seen}
	case !f.parent.IsValid(), allowed&Unauthentic == 0 && isAuthenticator(f):
	case entryCount(f.Value) > 0 && isBytes(f.Value):
		kinds = []Kinds{Value, Value, Seen, Empty, Short, Repeat}
	case entryCount(f.Value) > 0:
		kinds = []Kinds{Seen, Seen, Empty, Short, Short, Repeat, Repeat}
	case isScalar(f.Value), isBytes(f.Value), f.Kind() == reflect.String:
		kinds = []Kinds{Value, Value, Value, Seen}
	default:
		kinds = []Kinds{Seen}
	}
	return slices.DeleteFunc(kinds, func(k Kinds) bool { return k&allowed == 0 })
}

// mutate returns a changed copy of the original and the name of the changed field. The copy is nil if no field suits
// the kinds, or if the result cannot be decoded.
func (ed *editor) mutate(mt *protocols.MessageType, kinds Kinds) (protocols.WireMessage, string) {
	if kinds&Value != 0 && ed.IntN(2) == 0 && !Reflectable(mt) {
		return decode(mt, ed.changeBytes(encode(ed.original.Message))), ""
	}
	m := Copy(mt, ed.original.Message)
	if m == nil {
		return nil, ""
	}
	chosen := ed.chooseFields(m, kinds)
	if len(chosen) == 0 {
		return nil, ""
	}
	// Each field gets the same random numbers, and so the same change.
	seed := ed.Uint64()
	for _, f := range chosen {
		own := editor{rand.New(rand.NewPCG(seed, 0)), ed.mutator, ed.original}
		own.change(pick(own.Rand, kindsFor(f, kinds)...), f)
	}
	// The second copy ends any sharing of memory with the messages that supplied values.
	return Copy(mt, m), chosen[0].name
}

// chooseFields selects a field name, and returns one or all of the fields with that name. The name with the lowest
// keyed hash wins, so the choice seldom changes when a message has more or fewer entries.
func (ed *editor) chooseFields(m protocols.WireMessage, kinds Kinds) (chosen []field) {
	key, lowest := ed.Uint64(), uint64(math.MaxUint64)
	for _, f := range fieldsOf(m) {
		if len(kindsFor(f, kinds)) == 0 {
			continue
		}
		h := fnv.New64a()
		_, _ = h.Write([]byte(f.name)) // never fails
		rank := (rand.NewPCG(key, h.Sum64()).Uint64() >> 8) * f.rarity
		if f.Kind() == reflect.Struct { // its own fields are candidates too
			rank *= 3
		}
		if rank < lowest {
			lowest, chosen = rank, nil
		}
		if rank == lowest {
			chosen = append(chosen, f)
		}
	}
	if which := ed.Uint64(); len(chosen) > 1 && which%4 > 0 {
		i := pick(ed.Rand, len(chosen)-1, int(which/4%uint64(len(chosen))))
		return chosen[i : i+1]
	}
	return chosen
}

func (ed *editor) change(kind Kinds, f field) {
	switch {
	case kind == Request:
		ed.changeRequest(f.Addr().Interface().(*protocols.Request))
	case kind == Seen:
		ed.copySeenValue(f)
	case kind != Value:
		ed.changeList(kind, f)
	case hasType[protocols.NodeID](f):
		f.SetInt(int64(ed.changeNode(protocols.NodeID(f.Int()))))
	case f.CanInt():
		f.SetInt(int64(ed.changeNumber(uint64(f.Int()), f.Type().Bits())))
	case f.CanUint():
		f.SetUint(ed.changeNumber(f.Uint(), f.Type().Bits()))
	case f.Kind() == reflect.Bool:
		f.SetBool(!f.Bool())
	case f.Kind() == reflect.String:
		f.SetString(string(ed.changeBytes([]byte(f.String()))))
	case f.Kind() == reflect.Slice:
		f.SetBytes(ed.changeBytes(f.Bytes()))
	case ed.IntN(4) == 0:
		f.SetZero()
	default:
		ed.flipBit(f.Bytes())
	}
}

// changeNumber returns a neighbouring or extreme value of the given width. A number often names a view or a round, so
// the neighbours include the next view with the same leader.
func (ed *editor) changeNumber(x uint64, bits int) uint64 {
	n, highest := uint64(len(ed.mutator.replicas)), uint64(math.MaxUint64)>>(64-bits)
	return pick(ed.Rand,
		x+1, x+1, x+1, x-1, x-1, x-1, x+2, x+n, x-n, 2*x, x/2, 0, 0,
		x+1000, x+1<<(bits*5/8), highest/2, highest/2+1, highest, highest, highest-1<<ed.IntN(8))
}

func (ed *editor) changeNode(id protocols.NodeID) protocols.NodeID {
	n := len(ed.mutator.replicas)
	replica := protocols.NodeID(ed.IntN(max(n, 1)))
	client := protocols.FirstClient + protocols.NodeID(ed.IntN(3))
	accomplice := pick(ed.Rand, ed.mutator.accomplices.Nodes...)
	return pick(ed.Rand, replica, replica, replica, client, accomplice, id+1, id-1, ^id, protocols.NodeID(n), protocols.Nobody, math.MaxInt32)
}

func (ed *editor) changeRequest(r *protocols.Request) {
	switch choice := ed.IntN(4); {
	case choice == 0 || len(r.Ident) > 0:
		r.Timestamp++
	case choice == 1: // replace the operation with the request's digest
		d := r.Digest(ed.original.Hasher)
		r.Op, r.Ident = nil, d[:]
	default:
		r.Op = append(slices.Clip(r.Op), 1)
	}
	if ed.IntN(8) == 0 {
		r.Signed, r.Auth = ed.IntN(2) == 0, nil
	}
}

// copySeenValue overwrites a field with a value of the same type from the run. A list may instead gain an entry, which
// also reaches lists that correct nodes always leave empty.
func (ed *editor) copySeenValue(f field) {
	if !isList(f.Value) || ed.IntN(2) == 0 {
		f.Set(ed.seenValue(f.Type(), f))
		return
	}
	if f.Type().Elem().Kind() != reflect.Pointer {
		f.Set(reflect.Append(f.Value, ed.seenValue(f.Type().Elem(), f)))
	}
}

// seenValue returns a value of a type that differs from f, or the zero value if the samples have none. It prefers the
// fields that have the same name as f.
func (ed *editor) seenValue(t reflect.Type, f field) reflect.Value {
	x, own := ed.mutator, ed.original.Message
	for range maxAttempts {
		donor := own
		if len(x.sampledTags) > 0 {
			tag := pick(ed.Rand, own.Tag(), pick(ed.Rand, x.sampledTags...))
			donor = pick(ed.Rand, append(slices.Clip(x.samples[tag]), own)...)
		}
		// Another lane may be caching a digest in the shared message, so only its encoding is read.
		donor = Copy(x.table.Lookup(donor.Tag()), donor)
		if donor == nil {
			continue
		}
		var all, namesakes []reflect.Value
		for _, d := range fieldsOf(donor) {
			if d.Type() != t || reflect.DeepEqual(d.Interface(), f.Interface()) {
				continue
			}
			all = append(all, d.Value)
			if lastName(d.name) == lastName(f.name) {
				namesakes = append(namesakes, d.Value)
			}
		}
		if len(namesakes) > 0 && ed.IntN(4) > 0 {
			return pick(ed.Rand, namesakes...)
		}
		if len(all) > 0 {
			return pick(ed.Rand, all...)
		}
	}
	return reflect.Zero(t)
}
