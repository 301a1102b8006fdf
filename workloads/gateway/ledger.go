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

	"github.com/edgebft/edgebft/internal/app/undo"
	"github.com/edgebft/edgebft/protocols"
)

// Kept is how many anchors of each gateway the ledger remembers.
const Kept = 256

// Ledger is an application that takes the requests of gateways apart for the one inside. It executes every
// transaction of a device once, through however many gateways it comes, and remembers the anchors of readings.
// Operations that come from no gateway are passed on.
type Ledger struct {
	protocols.Application
	cfg      *Config
	sessions []session // by device
	anchors  []record  // Kept places for each gateway
	log      undo.Around[step]
}

// session is the last transaction of a device.
type session struct {
	number uint64
	sum    protocols.Digest // of the operation, if the number is not signed
	result []byte
}

// record is an anchor.
type record struct {
	slot uint64 // from 1
	body [anchorSize]byte
}

// step takes an operation back.
type step struct {
	sessions []changed[session]
	anchors  []changed[record]
}

type changed[T any] struct {
	at  int
	old T
}

// NewLedger returns the ledger around an application at genesis.
func NewLedger(cfg *Config, inside protocols.Application) protocols.Application {
	l := &Ledger{Application: inside, cfg: cfg, sessions: make([]session, cfg.senders()), anchors: make([]record, cfg.Count*Kept)}
	if a, ok := inside.(protocols.Auditor); ok {
		return &audited{l, a}
	}
	return l
}

// audited is a Ledger around an application that has invariants of its own, as stores and state machines do.
type audited struct {
	*Ledger
	protocols.Auditor
}

// Inner implements wrapper.Wrapper.
func (l *audited) Inner() protocols.Application { return l.Application }

// RootPrefix implements wrapper.Wrapper.
func (l *audited) RootPrefix() []byte { return l.state() }

// Checks implements protocols.Application.
func (l *Ledger) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	if !bytes.HasPrefix(op, []byte(magic)) {
		return l.Application.Checks(dst, op)
	}
	list, _ := l.cfg.decode(op)
	dst = slices.Grow(dst, len(list))
	for i := range list {
		e := &list[i]
		if c, due, ok := l.cfg.authentic(e); due && ok {
			dst = append(dst, c)
		}
		if e.kind == transaction {
			dst = l.Application.Checks(dst, e.body)
		}
	}
	return dst
}

// Apply implements protocols.Application. The result has one part for each entry of a
// gateway's request; a malformed one has an empty result.
func (l *Ledger) Apply(op []byte, verify protocols.Verify) []byte {
	var back step
	inside := l.Application.Version()
	defer func() { l.log.Apply(inside, back) }()
	if !bytes.HasPrefix(op, []byte(magic)) {
		return l.Application.Apply(op, verify)
	}
	list, ok := l.cfg.decode(op)
	if !ok {
		return nil
	}
	out := make([]byte, 0, 64*len(list))
	for i := range list {
		status, result := l.entry(&list[i], verify, &back)
		out = appendResult(out, status, result)
	}
	return out
}

func (l *Ledger) entry(e *entry, verify protocols.Verify, back *step) (status uint8, result []byte) {
	if check, due, ok := l.cfg.authentic(e); !ok || due && !verify(check) {
		return statusRefused, nil
	}
	switch e.kind {
	case transaction:
		return l.transaction(e, verify, back)
	case anchor:
		at := l.place(e)
		if e.number <= l.anchors[at].slot {
			return statusOld, nil
		}
		back.anchors = append(back.anchors, changed[record]{at, l.anchors[at]})
		l.anchors[at] = record{e.number, [anchorSize]byte(e.body)}
		return statusOK, nil
	default:
		if r := &l.anchors[l.place(e)]; r.slot == e.number && e.number > 0 {
			return statusOK, r.body[:]
		}
		return statusOld, nil
	}
}

// place of an anchor.
func (l *Ledger) place(e *entry) int { return int(e.who)*Kept + int(e.number%Kept) }

// transaction executes a transaction of a device, or repeats its result. If devices sign, the number tells
// which transactions are old. Otherwise anybody could use any number: a session only helps to repeat results,
// and the application has to refuse repeated transactions itself.
func (l *Ledger) transaction(e *entry, verify protocols.Verify, back *step) (status uint8, result []byte) {
	s, sum := &l.sessions[e.who], protocols.Digest{}
	if l.cfg.Signed {
		sum = sha256.Sum256(e.body)
	}
	switch {
	case e.number == s.number && sum == s.sum:
		return statusOK, s.result
	case e.number <= s.number && !l.cfg.Signed:
		return statusOld, nil
	}
	back.sessions = append(back.sessions, changed[session]{int(e.who), *s})
	*s = session{e.number, sum, l.Application.Apply(e.body, verify)}
	return statusOK, s.result
}

// Version implements protocols.Application. It counts the requests of gateways, not the transactions in them.
func (l *Ledger) Version() uint64 { return l.log.Version() }

// Rollback implements protocols.Application.
func (l *Ledger) Rollback(v uint64) error {
	if err := l.log.Rollback(v, l.Application, func(s step) {
		for i := len(s.sessions) - 1; i >= 0; i-- {
			l.sessions[s.sessions[i].at] = s.sessions[i].old
		}
		for i := len(s.anchors) - 1; i >= 0; i-- {
			l.anchors[s.anchors[i].at] = s.anchors[i].old
		}
	}); err != nil {
		return fmt.Errorf("gateway: %w", err)
	}
	return nil
}

// Release implements protocols.Application.
func (l *Ledger) Release(v uint64) { l.log.Release(v, l.Application) }

// state writes the sessions and anchors that the ledger itself remembers.
func (l *Ledger) state() []byte {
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
		b = append(binary.BigEndian.AppendUint64(b, s.number), s.sum[:]...)
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(s.result))), s.result...)
	})
	used(len(l.anchors), func(i int) bool { return l.anchors[i].slot > 0 }, func(i int) {
		b = append(binary.BigEndian.AppendUint64(b, l.anchors[i].slot), l.anchors[i].body[:]...)
	})
	return b
}

// Snapshot implements protocols.Application.
func (l *Ledger) Snapshot(w io.Writer) error {
	if _, err := w.Write(l.state()); err != nil {
		return err
	}
	return l.Application.Snapshot(w)
}

// Root implements protocols.Application.
func (l *Ledger) Root() protocols.Digest {
	inside := l.Application.Root()
	return sha256.Sum256(append(l.state(), inside[:]...))
}

// Restore implements protocols.Application.
func (l *Ledger) Restore(r io.Reader) error {
	in := input{r: r}
	if got := string(in.take(len(magic))); in.err == nil && got != magic {
		return fmt.Errorf("gateway: snapshot begins with %q; want %q", got, strings.TrimSuffix(magic, "\x00"))
	}
	version := in.u64()
	clear(l.sessions)
	clear(l.anchors)
	in.places(len(l.sessions), "devices", func(i int) {
		s := &l.sessions[i]
		s.number = in.u64()
		copy(s.sum[:], in.take(len(s.sum)))
		if n := in.u32(); n <= protocols.MaxOperation {
			s.result = in.take(int(n))
		} else {
			in.fail("a result of %d bytes; allowed is 0 to %d", n, protocols.MaxOperation)
		}
	})
	in.places(len(l.anchors), "anchors", func(i int) {
		l.anchors[i].slot = in.u64()
		copy(l.anchors[i].body[:], in.take(anchorSize))
	})
	if in.err != nil {
		return fmt.Errorf("gateway: snapshot: %w", in.err)
	}
	l.log.Reset(version)
	return l.Application.Restore(r)
}

// input reads a snapshot. After an error it reads zeros.
type input struct {
	r   io.Reader
	err error
}

func (in *input) fail(format string, args ...any) {
	if in.err == nil {
		in.err = fmt.Errorf(format, args...)
	}
}

func (in *input) take(n int) []byte {
	if in.err != nil {
		return nil
	}
	var b bytes.Buffer // grows with the input, whatever the length says
	if _, err := io.CopyN(&b, in.r, int64(n)); err != nil {
		in.fail("truncated: %w", err)
	}
	return b.Bytes()
}

func (in *input) u32() uint32 {
	if b := in.take(4); in.err == nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (in *input) u64() uint64 {
	hi := in.u32()
	return uint64(hi)<<32 | uint64(in.u32())
}

// places reads items that stand at ascending places below n.
func (in *input) places(n int, what string, read func(i int)) {
	count, last := in.u32(), -1
	if uint64(count) > uint64(n) {
		in.fail("%d %s; there are %d", count, what, n)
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
