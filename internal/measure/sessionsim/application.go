// SPDX-License-Identifier: Apache-2.0

package sessionsim

import (
	"encoding/binary"
	"strconv"

	"github.com/edgebft/edgebft/internal/app/kvstore"
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// AppName is the name of the workload that [App] returns.
const AppName = "signed-sessions"

const (
	// countKey holds the number of executed operations. Operation n is stored under journalKey(n).
	countKey = "count"
	// unsignedResult is the result of an operation without a caller, which has no effect.
	unsignedResult = "error: only devices may call"
	minResultSize  = 8
)

// App returns an application that keeps a journal of the operations that devices have executed. It has no load
// generator, because each device chooses its own operations.
func App() workloads.App {
	app := kvstore.App(AppName, apply, nil, nil)
	app.Doc = "devices with signed sessions behind gateways; for edgebft check only"
	newStore := app.NewApplication
	app.NewApplication = func(s *workloads.Spec, env *workloads.Env, o protocols.Options) protocols.Application {
		a := newStore(s, env, o)
		a.(interface{ SetAuthority(*device.Authority) }).SetAuthority(newAuthority(env.Scheme))
		return a
	}
	return app
}

// newOperation returns an operation whose result has the given size. The serial number makes the operation unique.
func newOperation(resultSize, serial int) []byte {
	return strconv.AppendInt(binary.BigEndian.AppendUint32(nil, uint32(resultSize)), int64(serial), 10)
}

// resultOf returns the result of an operation at the given position in the journal.
func resultOf(op []byte, position uint64) []byte {
	size := minResultSize
	if len(op) >= 4 {
		size = max(size, int(min(binary.BigEndian.Uint32(op), protocols.MaxOperation)))
	}
	result := make([]byte, size)
	binary.BigEndian.PutUint64(result, position)
	return result
}

func journalKey(position uint64) string { return "journal/" + strconv.FormatUint(position, 10) }

func journalEntry(caller string, op []byte) string { return caller + " " + string(op) }

func decodeCount(value []byte) uint64 {
	if value == nil {
		return 0
	}
	return binary.BigEndian.Uint64(value)
}

func apply(tx *kvstore.Tx, op []byte) []byte {
	if tx.Caller() == "" {
		return []byte(unsignedResult)
	}
	position := decodeCount(tx.Get(countKey)) + 1
	tx.Put(countKey, binary.BigEndian.AppendUint64(nil, position))
	tx.Put(journalKey(position), []byte(journalEntry(tx.Caller(), op)))
	return resultOf(op, position)
}
