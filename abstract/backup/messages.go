// SPDX-License-Identifier: Apache-2.0

package backup

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Ask
//msgp:limit arrays:65536 maps:0

import "github.com/edgebft/edgebft/abstract"

// Ask is a client's request to a Backup, and the operation that the inner protocol orders. Init is the proof that
// starts the Backup, and is attached until the client's first commit there.
type Ask struct {
	Instance  uint64
	Timestamp uint64
	Op        []byte           `msg:",limit=1048576"`
	Init      []abstract.Abort `msg:",limit=16384"`
}
