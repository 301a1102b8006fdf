// SPDX-License-Identifier: Apache-2.0

package sessionsim

import (
	"bytes"
	"math/rand/v2"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
	"github.com/edgebft/edgebft/protocols"
)

// forger builds the operations of a hostile gateway. It holds what the gateway has seen, the key of one administrator,
// the keys that correct devices have retired, and the key of an accomplice: a Byzantine device that is properly
// enrolled, and later revoked.
type forger struct {
	fleet            *Fleet
	rand             *rand.Rand
	largeBatchesLeft int

	seenRequests, seenChanges [][]byte
	accomplice                *key
}

func (f *forger) remember(op []byte) []byte {
	if device.IsRequest(op) {
		f.seenRequests = append(f.seenRequests, op)
	} else {
		f.seenChanges = append(f.seenChanges, op)
	}
	return op
}

// recent returns an element of a list that is not empty. It favours the last elements, which still match the sessions.
func (f *forger) recent(list [][]byte) []byte {
	return list[len(list)-1-f.rand.IntN(min(len(list), 1<<f.rand.IntN(7)))]
}

// nextOperations returns the operations to submit next, in order.
func (f *forger) nextOperations() [][]byte {
	switch choice := f.rand.IntN(12); {
	case f.accomplice == nil || choice == 0:
		return f.recruit()
	case choice == 1:
		return [][]byte{f.forgeChange()}
	case choice <= 3: // if a replayed enrolment reset a session or undid a revocation, the request would execute
		return [][]byte{f.recent(f.seenChanges), f.nextRequest()}
	case choice <= 7:
		return [][]byte{f.nextBatch()}
	}
	return [][]byte{f.nextRequest(), f.nextRequest()}
}

// recruit replaces the accomplice. The administrators approve both its enrolment and its revocation. The revocation
// either overtakes the enrolment, or is withheld until it is drawn as a replay.
func (f *forger) recruit() (ops [][]byte) {
	f.accomplice = f.fleet.newKey()
	revocation := f.remember(f.fleet.approve(keyChange{key: f.accomplice, revoke: true}))
	if f.rand.IntN(4) == 0 {
		ops = append(ops, revocation)
	}
	return append(ops, f.remember(f.fleet.approve(keyChange{key: f.accomplice})), f.remember(f.signNext(f.accomplice)))
}

func (f *forger) signNext(k *key) []byte {
	k.lastSequence++
	return f.fleet.sign(k, k.lastSequence, minResultSize).encoded
}

// forgeChange returns an enrolment that lacks enough valid approvals.
func (f *forger) forgeChange() []byte {
	intruder, stolen := f.fleet.newKey(), administratorSeed(0)
	changes := []keyChange{{key: intruder}}
	switch f.rand.IntN(6) {
	case 0:
		return f.fleet.signChange(clusterID, changes, stolen).Encode()
	case 1:
		return f.fleet.signChange(clusterID, changes, stolen, stolen).Encode()
	case 2:
		return f.fleet.signChange(clusterID, changes, stolen, intruder.seed).Encode()
	case 3: // approved for another cluster with the same administrators, such as this one before a restore
		return f.fleet.signChange(clusterID+1, changes, stolen, administratorSeed(1)).Encode()
	case 4:
		c := f.fleet.signChange(clusterID, changes, stolen)
		c.Approvals = append(c.Approvals, device.DecodeChange(f.recent(f.seenChanges)).Approvals[0])
		return c.Encode()
	}
	c := device.DecodeChange(f.recent(f.seenChanges))
	c.Entries[0].Key = intruder.public
	return c.Encode()
}

// nextRequest returns a request that is replayed, altered, or signed with a key that the forger holds.
func (f *forger) nextRequest() []byte {
	k := f.accomplice
	switch f.rand.IntN(14) {
	case 0:
		return f.remember(f.signNext(k))
	case 1, 2, 3: // a used sequence number, or a gap
		sequence := []uint64{0, k.lastSequence, k.lastSequence + 2}[f.rand.IntN(3)]
		return f.remember(f.fleet.sign(k, sequence, minResultSize).encoded)
	case 4:
		r := f.fleet.signFor(clusterID+1, k, k.lastSequence+1, minResultSize)
		r.Cluster -= uint64(f.rand.IntN(2))
		return r.Encode()
	case 5:
		if retired := f.fleet.retiredKeys; len(retired) > 0 {
			k = retired[f.rand.IntN(len(retired))]
			return f.fleet.sign(k, k.lastSequence+1, minResultSize).encoded
		}
		return f.signNext(f.fleet.newKey()) // never enrolled
	case 6, 7, 8, 9:
		return f.alter(f.recent(f.seenRequests))
	}
	return f.recent(f.seenRequests)
}

// alter changes a signed request without renewing its signature.
func (f *forger) alter(op []byte) []byte {
	r := device.DecodeRequest(op)
	switch f.rand.IntN(6) {
	case 0:
		r.Sequence++
	case 1:
		r.Op = newOperation(minResultSize, 0)
	case 2:
		r.Key = device.DecodeRequest(f.recent(f.seenRequests)).Key
	case 3:
		clear(r.Signature[:])
	case 4: // a batch must not attribute an unsigned operation to the previous caller
		return r.Op
	default:
		return f.flipBit(op)
	}
	return r.Encode()
}

// nextBatch returns a batch of requests, which may itself be invalid.
func (f *forger) nextBatch() []byte {
	var ops [][]byte
	for range 2 + f.rand.IntN(5) {
		ops = append(ops, f.nextRequest())
	}
	if f.largeBatchesLeft > 0 {
		f.largeBatchesLeft--
		return opbatch.Encode(f.enlarge(ops))
	}
	switch op := opbatch.Encode(ops); f.rand.IntN(10) {
	case 0:
		return op[:1+f.rand.IntN(len(op)-1)]
	case 1:
		return f.flipBit(op)
	case 2:
		return opbatch.Encode(append(ops, op))
	case 3:
		return opbatch.Encode(append(ops, f.recent(f.seenChanges)))
	default:
		return op
	}
}

// enlarge brings a batch to one of its limits, or just above it.
func (f *forger) enlarge(ops [][]byte) [][]byte {
	switch excess := f.rand.IntN(2); f.rand.IntN(3) {
	case 0: // the first result does not fit into the reply, so its sequence number must remain unused
		k := f.accomplice
		deferred := f.fleet.sign(k, k.lastSequence+1, protocols.MaxOperation-64).encoded
		return append([][]byte{deferred, f.remember(f.signNext(k))}, ops...)
	case 1:
		return append(ops, make([][]byte, bundle.MaxTransactions+excess-len(ops))...)
	default:
		return append(ops, make([]byte, bundle.MaxBytes+excess-len(bytes.Join(ops, nil))))
	}
}

func (f *forger) flipBit(b []byte) []byte {
	b = bytes.Clone(b)
	b[f.rand.IntN(len(b))] ^= 1 << f.rand.IntN(8)
	return b
}
