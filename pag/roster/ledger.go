// SPDX-License-Identifier: Apache-2.0

package roster

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/edgebft/edgebft/internal/app/undo"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// magic begins the operations and queries that are for the roster, and its part of a snapshot.
const magic = "edgebft/roster/1"

// keptEpochs are remembered: a verdict about an earlier one comes too late.
const keptEpochs = 32

// Config is what all replicas and clerks have in common.
type Config struct {
	// Gossip is the configuration of the members; Path that of the instance that they run at.
	Gossip *pag.Config
	Path   string
	// Clerks are the agents who tell their round, one beside each replica, of which Faulty may lie
	// or be down. Where the replicas change, these are all that can ever be one: see Seat.
	Clerks protocols.Group
	Faulty int
	// Lead is how many rounds after that the next epoch begins, at least: all members have to know
	// it by then. 0 is DefaultLead.
	Lead int
	// Judge checks signatures by the public keys. Nothing is signed with it.
	Judge protocols.Auth

	seated protocols.Group // those of Clerks that count; nil is all
}

// present returns the clerks that count.
func (c *Config) present() protocols.Group {
	if c.seated != nil {
		return c.seated
	}
	return c.Clerks
}

// Seat tells the Ledger that an application is, or wraps, which of Config.Clerks count for the operations that follow, and how many of these may
// be faulty. It changes no state. Sources that are not among them leave with the next epoch.
func Seat(app protocols.Application, clerks protocols.Group, faulty int) {
	switch a := app.(type) {
	case *Ledger:
		own := *a.cfg
		own.seated, own.Faulty = clerks, faulty
		a.cfg = &own
	case *audited:
		Seat(a.Ledger, clerks, faulty)
	case interface{ Unwrap() protocols.Application }:
		Seat(a.Unwrap(), clerks, faulty)
	}
}

// DefaultLead leaves two rounds for consensus and two for the announcement.
const DefaultLead = 4

func (c *Config) lead() uint64 {
	if c.Lead > 0 {
		return uint64(c.Lead)
	}
	return DefaultLead
}

// Ledger is an application with the membership of the gossip beside it. All other operations and
// queries go to the application.
type Ledger struct {
	protocols.Application
	cfg *Config
	// now is never changed: an operation puts another one in its place.
	now *State
	sum protocols.Digest    // of now, zero if it was not computed
	log undo.Around[*State] // each takes an operation back
}

// NewLedger returns the ledger around an application at genesis.
func NewLedger(cfg *Config, inside protocols.Application) protocols.Application {
	l := &Ledger{Application: inside, cfg: cfg, now: &State{Epochs: []*pag.Epoch{cfg.Gossip.Genesis}, Readings: make([]Reading, len(cfg.Clerks))}}
	if a, ok := inside.(protocols.Auditor); ok {
		return &audited{l, a}
	}
	return l
}

// audited is a Ledger around an application that has invariants of its own.
type audited struct {
	*Ledger
	protocols.Auditor
}

// Checks implements protocols.Application.
func (l *Ledger) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	if bytes.HasPrefix(op, []byte(magic)) {
		return dst
	}
	return l.Application.Checks(dst, op)
}

// Apply implements protocols.Application.
func (l *Ledger) Apply(op []byte, verify protocols.Verify) []byte {
	return l.do(op, func() []byte { return l.Application.Apply(op, verify) })
}

// ApplyFrom implements protocols.Attributed, for an application that wants to know.
func (l *Ledger) ApplyFrom(client protocols.NodeID, op []byte, verify protocols.Verify) []byte {
	return l.do(op, func() []byte {
		if a, ok := l.Application.(protocols.Attributed); ok {
			return a.ApplyFrom(client, op, verify)
		}
		return l.Application.Apply(op, verify)
	})
}

func (l *Ledger) do(op []byte, inside func() []byte) []byte {
	version, before := l.Application.Version(), l.now
	defer func() { l.log.Apply(version, before) }()
	if !bytes.HasPrefix(op, []byte(magic)) {
		return inside()
	}
	m, err := decodeMinutes(bytes.Clone(op)) // what is kept must not hold a whole batch
	if err != nil {
		return []byte(err.Error())
	}
	next := *l.now
	if l.cfg.enter(&next, m) {
		l.now, l.sum = &next, protocols.Digest{}
	}
	return l.now.decision(m.Known)
}

// Version implements protocols.Application. It counts the operations for the roster, too.
func (l *Ledger) Version() uint64 { return l.log.Version() }

// Rollback implements protocols.Application.
func (l *Ledger) Rollback(v uint64) error {
	if err := l.log.Rollback(v, l.Application, func(before *State) { l.now, l.sum = before, protocols.Digest{} }); err != nil {
		return fmt.Errorf("roster: %w", err)
	}
	return nil
}

// Release implements protocols.Application.
func (l *Ledger) Release(v uint64) { l.log.Release(v, l.Application) }

func (l *Ledger) digest() protocols.Digest {
	if l.sum.IsZero() {
		b, _ := l.now.MarshalMsg([]byte(magic)) // generated codecs do not fail
		l.sum = sha256.Sum256(b)
	}
	return l.sum
}

// root is that of the ledger.
func root(roster, inside protocols.Digest) protocols.Digest {
	return sha256.Sum256(slices.Concat([]byte(magic), roster[:], inside[:]))
}

// Root implements protocols.Application.
func (l *Ledger) Root() protocols.Digest { return root(l.digest(), l.Application.Root()) }

// Snapshot implements protocols.Application.
func (l *Ledger) Snapshot(w io.Writer) error {
	b, _ := l.now.MarshalMsg(nil)
	head := binary.BigEndian.AppendUint64([]byte(magic), l.Version())
	head = binary.BigEndian.AppendUint32(head, uint32(len(b)))
	if _, err := w.Write(append(head, b...)); err != nil {
		return err
	}
	return l.Application.Snapshot(w)
}

// Restore implements protocols.Application.
func (l *Ledger) Restore(r io.Reader) error {
	var head [len(magic) + 8 + 4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil || string(head[:len(magic)]) != magic {
		return errors.New("roster: the snapshot has no roster")
	}
	var b bytes.Buffer // grows with what is there
	size := binary.BigEndian.Uint32(head[len(magic)+8:])
	if _, err := io.CopyN(&b, r, int64(size)); err != nil {
		return fmt.Errorf("roster: snapshot: %w", err)
	}
	s := new(State)
	if rest, err := s.UnmarshalMsg(b.Bytes()); err != nil || len(rest) > 0 || len(s.Epochs) == 0 || slices.Contains(s.Epochs, nil) || len(s.Readings) != len(l.cfg.Clerks) {
		return errors.Join(errors.New("roster: the roster in the snapshot is malformed"), err)
	}
	l.now, l.sum = s, protocols.Digest{}
	l.log.Reset(binary.BigEndian.Uint64(head[len(magic):]))
	return l.Application.Restore(r)
}

// ProvenQuery makes a query whose answer shows how the root of the application belongs to that of
// the ledger. An empty one is for the present epoch.
func ProvenQuery(query []byte) []byte { return append([]byte(magic), query...) }

// Query implements protocols.Application.
func (l *Ledger) Query(q []byte) []byte {
	rest, proven := bytes.CutPrefix(q, []byte(magic))
	if !proven {
		return l.Application.Query(q)
	}
	p := Proven{Roster: l.digest(), Inside: l.Application.Root()}
	if len(rest) > 0 {
		p.Result = l.Application.Query(rest)
	} else {
		p.Result, _ = l.now.MarshalMsg(nil)
	}
	b, _ := p.MarshalMsg(nil)
	return b
}

// Open checks an answer to ProvenQuery by the certified root of the ledger. It returns the root of
// the application, by which the result can be checked, and the result.
func Open(certified protocols.Digest, answer []byte) (inside protocols.Digest, result []byte, err error) {
	var p Proven
	if rest, err := p.UnmarshalMsg(answer); err != nil || len(rest) > 0 {
		return inside, nil, errors.Join(errors.New("roster: cannot decode the answer"), err)
	}
	if got := root(p.Roster, p.Inside); got != certified {
		return inside, nil, fmt.Errorf("roster: the answer leads to the root %v, not to %v", got, certified)
	}
	return p.Inside, p.Result, nil
}

// OpenEpoch checks the answer to ProvenQuery(nil) and returns the latest epoch.
func OpenEpoch(certified protocols.Digest, answer []byte) (*pag.Epoch, error) {
	_, result, err := Open(certified, answer)
	if err != nil {
		return nil, err
	}
	var p Proven
	var s State
	if _, err := p.UnmarshalMsg(answer); err != nil {
		return nil, err
	}
	if protocols.Digest(sha256.Sum256(append([]byte(magic), result...))) != p.Roster {
		return nil, errors.New("roster: the roster in the answer does not match its proof")
	}
	if _, err := s.UnmarshalMsg(result); err != nil || len(s.Epochs) == 0 {
		return nil, errors.Join(errors.New("roster: the answer has no epoch"), err)
	}
	return s.Epochs[len(s.Epochs)-1], nil
}

func byNode(b Barred, id protocols.NodeID) int { return cmp.Compare(b.Node, id) }
