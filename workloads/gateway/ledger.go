// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/contract/undo"
	"github.com/edgebft/edgebft/protocols"
)

// Kept is the number of anchors that the ledger retains per gateway.
const Kept = 256

// Ledger wraps an application and unpacks gateway requests for it. The Ledger executes each device transaction once,
// even if several gateways submit it, and stores the anchors of readings. Operations that do not come from a gateway
// are passed through.
type Ledger struct {
	protocols.Application
	cfg      *Config
	sessions []session      // by device
	anchors  []anchorRecord // the retained anchors; each gateway has a range of length Kept
	log      undo.Around[undoRecord]
}

// session caches the last transaction of a device and its result.
type session struct {
	number uint64
	opHash protocols.Digest // the operation's hash, if the number is not signed
	result []byte
}

// anchorRecord is a stored anchor.
type anchorRecord struct {
	slot uint64 // starts at 1
	body [anchorSize]byte
}

// undoRecord holds the old values needed to roll back one operation.
type undoRecord struct {
	sessions []overwrittenValue[session]
	anchors  []overwrittenValue[anchorRecord]
}

type overwrittenValue[T any] struct {
	index int
	old   T
}

// NewLedger wraps an application, which must be at genesis.
func NewLedger(cfg *Config, inside protocols.Application) protocols.Application {
	l := &Ledger{Application: inside, cfg: cfg, sessions: make([]session, cfg.senderCount()), anchors: make([]anchorRecord, cfg.Count*Kept)}
	if a, ok := inside.(protocols.Auditor); ok {
		return &auditedLedger{l, a}
	}
	return l
}

// auditedLedger is a Ledger whose inner application checks its own invariants, as stores and state machines do.
type auditedLedger struct {
	*Ledger
	protocols.Auditor
}

// Inner implements wrapper.Wrapper.
func (l *auditedLedger) Inner() protocols.Application { return l.Application }

// RootPrefix implements wrapper.Wrapper.
func (l *auditedLedger) RootPrefix() []byte { return l.encodeState() }

// Checks implements protocols.Application.
func (l *Ledger) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	if !bytes.HasPrefix(op, []byte(magic)) {
		return l.Application.Checks(dst, op)
	}
	list, _ := l.cfg.decodeRequest(op)
	dst = slices.Grow(dst, len(list))
	for i := range list {
		e := &list[i]
		if c, needed, ok := l.cfg.signatureCheck(e); needed && ok {
			dst = append(dst, c)
		}
		if e.kind == kindTransaction {
			dst = l.Application.Checks(dst, e.body)
		}
	}
	return dst
}

// Apply implements protocols.Application. The result has one part per entry of a gateway's request. A malformed request
// has an empty result.
func (l *Ledger) Apply(op []byte, verify protocols.Verify) []byte {
	var changes undoRecord
	inside := l.Application.Version()
	defer func() { l.log.Apply(inside, changes) }()
	if !bytes.HasPrefix(op, []byte(magic)) {
		return l.Application.Apply(op, verify)
	}
	list, ok := l.cfg.decodeRequest(op)
	if !ok {
		return nil
	}
	out := make([]byte, 0, 64*len(list))
	for i := range list {
		status, result := l.applyEntry(&list[i], verify, &changes)
		out = appendResult(out, status, result)
	}
	return out
}

func (l *Ledger) applyEntry(e *entry, verify protocols.Verify, changes *undoRecord) (status uint8, result []byte) {
	if check, needed, ok := l.cfg.signatureCheck(e); !ok || needed && !verify(check) {
		return statusRefused, nil
	}
	switch e.kind {
	case kindTransaction:
		return l.applyTransaction(e, verify, changes)
	case kindAnchor:
		at := l.anchorIndex(e)
		if e.number <= l.anchors[at].slot {
			return statusStale, nil
		}
		changes.anchors = append(changes.anchors, overwrittenValue[anchorRecord]{at, l.anchors[at]})
		l.anchors[at] = anchorRecord{e.number, [anchorSize]byte(e.body)}
		return statusOK, nil
	default:
		if r := &l.anchors[l.anchorIndex(e)]; r.slot == e.number && e.number > 0 {
			return statusOK, r.body[:]
		}
		return statusStale, nil
	}
}

// anchorIndex returns the index in l.anchors of the anchor that e refers to.
func (l *Ledger) anchorIndex(e *entry) int { return int(e.owner)*Kept + int(e.number%Kept) }

// applyTransaction executes a device's transaction, or returns its cached result. If devices sign their request
// numbers, the number identifies stale transactions. Otherwise numbers can be forged, so the ledger only caches the
// result, and the application must reject replayed transactions itself.
func (l *Ledger) applyTransaction(e *entry, verify protocols.Verify, changes *undoRecord) (status uint8, result []byte) {
	s, sum := &l.sessions[e.owner], protocols.Digest{}
	if l.cfg.Signed {
		sum = sha256.Sum256(e.body)
	}
	switch {
	case e.number == s.number && sum == s.opHash:
		return statusOK, s.result
	case e.number <= s.number && !l.cfg.Signed:
		return statusStale, nil
	}
	changes.sessions = append(changes.sessions, overwrittenValue[session]{int(e.owner), *s})
	*s = session{e.number, sum, l.Application.Apply(e.body, verify)}
	return statusOK, s.result
}

// Version implements protocols.Application. It counts the requests of gateways, not the transactions in them.
func (l *Ledger) Version() uint64 { return l.log.Version() }

// Rollback implements protocols.Application.
func (l *Ledger) Rollback(v uint64) error {
	if err := l.log.Rollback(v, l.Application, func(s undoRecord) {
		for i := len(s.sessions) - 1; i >= 0; i-- {
			l.sessions[s.sessions[i].index] = s.sessions[i].old
		}
		for i := len(s.anchors) - 1; i >= 0; i-- {
			l.anchors[s.anchors[i].index] = s.anchors[i].old
		}
	}); err != nil {
		return fmt.Errorf("gateway: %w", err)
	}
	return nil
}

// Release implements protocols.Application.
func (l *Ledger) Release(v uint64) { l.log.Release(v, l.Application) }

// encodeState encodes the wrapper's own state: its version, sessions and anchors.
func (l *Ledger) encodeState() []byte {
	b := binary.BigEndian.AppendUint64([]byte(magic), l.Version())
	used := func(n int, is func(i int) bool, add func(i int)) {
		at, count := len(b), uint32(0)
		b = append(b, 0, 0, 0, 0)
		for i := range n {
			if is(i) {
				b = binary.BigEndian.AppendUint32(b, uint32(i))
				add(i)
				count++
			}
		}
		binary.BigEndian.PutUint32(b[at:], count)
	}
	used(len(l.sessions), func(i int) bool { return l.sessions[i].number > 0 }, func(i int) {
		s := &l.sessions[i]
		b = append(binary.BigEndian.AppendUint64(b, s.number), s.opHash[:]...)
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(s.result))), s.result...)
	})
	used(len(l.anchors), func(i int) bool { return l.anchors[i].slot > 0 }, func(i int) {
		b = append(binary.BigEndian.AppendUint64(b, l.anchors[i].slot), l.anchors[i].body[:]...)
	})
	return b
}

// Snapshot implements protocols.Application.
func (l *Ledger) Snapshot(w io.Writer) error {
	if _, err := w.Write(l.encodeState()); err != nil {
		return err
	}
	return l.Application.Snapshot(w)
}

// Root implements protocols.Application.
func (l *Ledger) Root() protocols.Digest {
	inside := l.Application.Root()
	return sha256.Sum256(append(l.encodeState(), inside[:]...))
}

// Restore implements protocols.Application.
func (l *Ledger) Restore(r io.Reader) error {
	in := snapshotReader{r: r}
	if got := string(in.take(len(magic))); in.err == nil && got != magic {
		return fmt.Errorf("gateway: snapshot begins with %q; want %q", got, strings.TrimSuffix(magic, "\x00"))
	}
	version := in.u64()
	clear(l.sessions)
	clear(l.anchors)
	in.readSparse(len(l.sessions), "devices", func(i int) {
		s := &l.sessions[i]
		s.number = in.u64()
		copy(s.opHash[:], in.take(len(s.opHash)))
		if n := in.u32(); n <= protocols.MaxOperation {
			s.result = in.take(int(n))
		} else {
			in.fail("a result of %d bytes; allowed is 0 to %d", n, protocols.MaxOperation)
		}
	})
	in.readSparse(len(l.anchors), "anchors", func(i int) {
		l.anchors[i].slot = in.u64()
		copy(l.anchors[i].body[:], in.take(anchorSize))
	})
	if in.err != nil {
		return fmt.Errorf("gateway: snapshot: %w", in.err)
	}
	l.log.Reset(version)
	return l.Application.Restore(r)
}

// snapshotReader decodes a snapshot. After an error, all reads return zero values.
type snapshotReader struct {
	r   io.Reader
	err error
}

func (in *snapshotReader) fail(format string, args ...any) {
	if in.err == nil {
		in.err = fmt.Errorf(format, args...)
	}
}

func (in *snapshotReader) take(n int) []byte {
	if in.err != nil {
		return nil
	}
	var b bytes.Buffer // grows with the actual input, not with the declared length
	if _, err := io.CopyN(&b, in.r, int64(n)); err != nil {
		in.fail("truncated: %w", err)
	}
	return b.Bytes()
}

func (in *snapshotReader) u32() uint32 {
	if b := in.take(4); in.err == nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (in *snapshotReader) u64() uint64 {
	hi := in.u32()
	return uint64(hi)<<32 | uint64(in.u32())
}

// readSparse reads a sparse array, whose indexes must ascend and be below n. It calls read for each item.
func (in *snapshotReader) readSparse(n int, what string, read func(i int)) {
	count, last := in.u32(), -1
	if uint64(count) > uint64(n) {
		in.fail("%d %s; the limit is %d", count, what, n)
	}
	for range count {
		i := int(in.u32())
		if in.err == nil && (i <= last || i >= n) {
			in.fail("%s at index %d after %d; indexes must ascend and be below %d", what, i, last, n)
		}
		if in.err != nil {
			return
		}
		read(i)
		last = i
	}
}
