// SPDX-License-Identifier: Apache-2.0

package edgebft

import (
	"iter"
	"math/rand/v2"

	"github.com/edgebft/edgebft/internal/app/kvstore"
	"github.com/edgebft/edgebft/workloads"
)

// Store is the replicated state of an application from [NewStoreApplication]: a sorted map from keys to values, which
// begins empty. Keys and values are arbitrary bytes and may be empty. A Store is valid only during the call that
// receives it, and is not safe for concurrent use.
type Store struct{ tx *kvstore.Tx }

// Get returns a copy of a key's value. The result is nil only if the key is absent.
func (s *Store) Get(key string) []byte { return s.tx.Get(key) }

// Put sets a key to a copy of value; nil is stored as the empty value. If the key exceeds 1,024 bytes or the value
// exceeds 1 MiB, Put does not return: the operation has no effect, and its result is an error text.
func (s *Store) Put(key string, value []byte) { s.tx.Put(key, value) }

// Delete removes a key, if it is present.
func (s *Store) Delete(key string) { s.tx.Delete(key) }

// Range iterates in ascending byte order over the keys with start <= key < end, and copies of their values. An empty
// end means no upper bound. The loop may call Put and Delete; it still yields the pairs that existed when it began.
func (s *Store) Range(start, end string) iter.Seq2[string, []byte] { return s.tx.Range(start, end) }

// Rules returns the version of the application's behaviour that applies to this call. The version is 1 until "cluster
// upgrade --rules" raises it, up to the application's MaxRules; see docs/operations/application-bugs.md.
func (s *Store) Rules() int { return s.tx.Rules() }

// Caller returns the name of the enrolled device that signed the operation; the replicas have verified the signature.
// A name has 1 to 64 ASCII letters, digits and ".:_-". Caller returns "" for unsigned operations and in queries. See
// docs/operations/devices.md.
func (s *Store) Caller() string { return s.tx.Caller() }

// NewStoreApplication replicates a function over a [Store], which provides rollback, snapshots, state transfer and
// Merkle proofs. Add the result to [Program.Applications] and select it with --workload NAME. See
// docs/operations/applications.md.
//
// apply executes an operation and returns its result. Clients can send any bytes, so report an invalid operation in the
// result. apply must depend only on s and op, and change nothing but s: operations are replayed and rolled back, and
// several stores may run concurrently. If apply panics, its changes are discarded and the result is an error text. A
// result above 1 MiB is also replaced by an error text, but the changes stay. An operation that would grow the state
// beyond the cluster's budget is treated like a panic, with its own error text; see docs/operations/memory.md.
//
// query answers a read on a follower, where Put and Delete panic. If query is nil, the bytes of a read are taken as a
// key, and the answer is that key's value.
//
// generate returns a random operation of at most 1 MiB, using only r. The commands "sim", "check", "load" and others
// that create load need this function. generate may be nil for an application that only serves real clients.
func NewStoreApplication(
	name string, apply, query func(s *Store, op []byte) []byte, generate func(r *rand.Rand) []byte,
) workloads.App {
	app := kvstore.App(name, adaptStoreFunc(apply), adaptStoreFunc(query), generate)
	if apply == nil {
		app.NewApplication = nil // Program rejects it at startup
	}
	return app
}

func adaptStoreFunc(f func(*Store, []byte) []byte) kvstore.Func {
	if f == nil {
		return nil
	}
	return func(tx *kvstore.Tx, op []byte) []byte { return f(&Store{tx}, op) }
}
