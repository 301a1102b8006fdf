// SPDX-License-Identifier: Apache-2.0

package kv

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/edgebft/edgebft/internal/contract/undo"
	"github.com/edgebft/edgebft/protocols"
)

// MaxKeys bounds the number of registers.
const MaxKeys = 1 << 16

// registersPerPage is the number of registers that are hashed together.
const registersPerPage = 64

// App is the application; it implements protocols.Application.
type App struct {
	values []uint64
	log    undo.Log[undoRecord]

	pageHashes []protocols.Digest
	dirtyPages []bool
}

// undoRecord holds the value that an operation overwrote, if any.
type undoRecord struct {
	key      uint32
	changed  bool
	oldValue uint64
}

var _ protocols.Application = (*App)(nil)

// New returns a store at genesis with the given number of registers. It panics unless keys is in 1..MaxKeys.
func New(keys int) *App {
	if keys < 1 || keys > MaxKeys {
		panic(fmt.Sprintf("kv: %d keys; allowed is 1 to %d", keys, MaxKeys))
	}
	n := (keys + registersPerPage - 1) / registersPerPage
	a := &App{values: make([]uint64, keys), pageHashes: make([]protocols.Digest, n), dirtyPages: make([]bool, n)}
	a.markAllDirty()
	return a
}

func (a *App) markAllDirty() {
	for i := range a.dirtyPages {
		a.dirtyPages[i] = true
	}
}

// Checks implements protocols.Application: operations carry no signatures.
func (*App) Checks(dst []protocols.SigCheck, _ []byte) []protocols.SigCheck { return dst }

// Apply implements protocols.Application.
func (a *App) Apply(op []byte, _ protocols.Verify) []byte {
	in, err := DecodeInput(op)
	if err != nil {
		a.log.Apply(undoRecord{})
		return Output{Status: Malformed}.encode()
	}
	if int64(in.Key) >= int64(len(a.values)) {
		a.log.Apply(undoRecord{})
		return Output{Status: NoKey}.encode()
	}
	old := a.values[in.Key]
	out := Output{Previous: old}
	if in.Kind == CAS && in.Expected != old {
		out.Status = Mismatch
	}
	change := in.Kind != Get && out.Status == OK
	a.log.Apply(undoRecord{in.Key, change, old})
	if change {
		a.set(in.Key, in.Value)
	}
	return out.encode()
}

func (a *App) set(key uint32, v uint64) {
	a.values[key] = v
	a.dirtyPages[key/registersPerPage] = true
}

// Query implements protocols.Application: q is a get operation.
func (a *App) Query(q []byte) []byte {
	in, err := DecodeInput(q)
	switch {
	case err != nil || in.Kind != Get:
		return Output{Status: Malformed}.encode()
	case int64(in.Key) >= int64(len(a.values)):
		return Output{Status: NoKey}.encode()
	}
	return Output{Previous: a.values[in.Key]}.encode()
}

// Version implements protocols.Application.
func (a *App) Version() uint64 { return a.log.Version() }

// Rollback implements protocols.Application.
func (a *App) Rollback(v uint64) error {
	if err := a.log.Rollback(v, func(w undoRecord) {
		if w.changed {
			a.set(w.key, w.oldValue)
		}
	}); err != nil {
		return fmt.Errorf("kv: %w", err)
	}
	return nil
}

// Release implements protocols.Application.
func (a *App) Release(v uint64) { a.log.Release(v) }

var snapshotMagic = [8]byte{'k', 'v', '/', 'v', '1', 0, 0, 0}

// Snapshot implements protocols.Application: magic, version, number of registers,
// values.
func (a *App) Snapshot(w io.Writer) error {
	b := make([]byte, 0, 20+8*len(a.values))
	b = append(b, snapshotMagic[:]...)
	b = binary.BigEndian.AppendUint64(b, a.log.Version())
	b = binary.BigEndian.AppendUint32(b, uint32(len(a.values)))
	for _, v := range a.values {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	_, err := w.Write(b)
	return err
}

// Restore implements protocols.Application. The snapshot must have as many
// registers as the store.
func (a *App) Restore(r io.Reader) error {
	b := make([]byte, 20+8*len(a.values)+1)
	n, err := io.ReadFull(r, b)
	switch {
	case err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) && n != len(b)-1:
		return fmt.Errorf("kv: snapshot of %d bytes or more; a store of %d registers has %d", n, len(a.values), len(b)-1)
	case !errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("kv: %w", err)
	case [8]byte(b) != snapshotMagic || binary.BigEndian.Uint32(b[16:]) != uint32(len(a.values)):
		return fmt.Errorf("kv: snapshot header %x; want %q and %d registers", b[:20], snapshotMagic[:], len(a.values))
	}
	for i := range a.values {
		a.values[i] = binary.BigEndian.Uint64(b[20+8*i:])
	}
	a.log.Reset(binary.BigEndian.Uint64(b[8:]))
	a.markAllDirty()
	return nil
}

// Root implements protocols.Application.
func (a *App) Root() protocols.Digest {
	var b [8 * registersPerPage]byte
	for p := range a.pageHashes {
		if !a.dirtyPages[p] {
			continue
		}
		page := a.values[p*registersPerPage : min((p+1)*registersPerPage, len(a.values))]
		for i, v := range page {
			binary.BigEndian.PutUint64(b[8*i:], v)
		}
		a.pageHashes[p], a.dirtyPages[p] = sha256.Sum256(b[:8*len(page)]), false
	}
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(nil, a.log.Version()))
	for i := range a.pageHashes {
		h.Write(a.pageHashes[i][:])
	}
	return protocols.Digest(h.Sum(nil))
}
