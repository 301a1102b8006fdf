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

	"github.com/edgebft/edgebft/internal/contract/undo"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// magic is the prefix of the roster's operations and queries, and of its part of a snapshot.
const magic = wrapper.RosterDomain

// retainedEpochs is the number of epochs in the state. Verdicts about older epochs cannot be verified.
const retainedEpochs = 32

// Config holds the parameters common to all replicas and clerks.
type Config struct {
	// Gossip is the members' configuration, and Path is the Env path at which they run PAG.
	Gossip *pag.Config
	Path   string
	// Clerks lists the agent of each replica. Up to Faulty of them may be Byzantine or down. For a reconfigurable
	// committee, it lists the agents of all possible replicas; see Seat.
	Clerks protocols.Group
	Faulty int
	// Lead is the minimum number of rounds between the clerks' reported round and the start of the next epoch. All
	// members must receive the epoch within that time. 0 selects DefaultLead.
	Lead int
	// Judge verifies signatures. It is never used for signing.
	Judge protocols.Auth

	active protocols.Group // the clerks of the current committee; nil means all Clerks
}

// activeClerks returns the clerks of the current committee.
func (c *Config) activeClerks() protocols.Group {
	if c.active != nil {
		return c.active
	}
	return c.Clerks
}

// Seat sets the active clerks and the number of tolerated faults for subsequent operations. app must be a Ledger or
// wrap one. The replicated state does not change. Clerks that are no longer active stop being sources in the next
// epoch.
func Seat(app protocols.Application, clerks protocols.Group, faulty int) {
	switch a := app.(type) {
	case *Ledger:
		own := *a.cfg
		own.active, own.Faulty = clerks, faulty
		a.cfg = &own
	case *auditedLedger:
		Seat(a.Ledger, clerks, faulty)
	case interface{ Unwrap() protocols.Application }:
		Seat(a.Unwrap(), clerks, faulty)
	}
}

// DefaultLead leaves two rounds for consensus and two for the announcement.
const DefaultLead = 4

func (c *Config) leadRounds() uint64 {
	if c.Lead > 0 {
		return uint64(c.Lead)
	}
	return DefaultLead
}

// Ledger wraps an application and adds the gossip membership to its replicated state. It passes all other operations
// and queries to the application.
type Ledger struct {
	protocols.Application
	cfg *Config
	// state is immutable: an operation replaces it with a modified copy.
	state       *State
	stateDigest protocols.Digest    // cached digest of state, or zero
	undoLog     undo.Around[*State] // the state before each operation, for rollback
}

// NewLedger returns the ledger around an application at genesis.
func NewLedger(cfg *Config, inside protocols.Application) protocols.Application {
	l := &Ledger{
		Application: inside, cfg: cfg, state: &State{
			Epochs: []*pag.Epoch{cfg.Gossip.Genesis}, Readings: make([]Reading, len(cfg.Clerks)),
		},
	}
	if a, ok := inside.(protocols.Auditor); ok {
		return &auditedLedger{l, a}
	}
	return l
}

// auditedLedger is a Ledger whose application implements protocols.Auditor, as stores and state machines do.
type auditedLedger struct {
	*Ledger
	protocols.Auditor
}

// Inner implements wrapper.Wrapper.
func (l *auditedLedger) Inner() protocols.Application { return l.Application }

// RootPrefix implements wrapper.Wrapper.
func (l *auditedLedger) RootPrefix() []byte {
	digest := l.digest()
	return append([]byte(magic), digest[:]...)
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
	return l.execute(op, func() []byte { return l.Application.Apply(op, verify) })
}

// ApplyFrom implements protocols.Attributed. It passes the client id on if the application accepts it.
func (l *Ledger) ApplyFrom(client protocols.NodeID, op []byte, verify protocols.Verify) []byte {
	return l.execute(op, func() []byte {
		if a, ok := l.Application.(protocols.Attributed); ok {
			return a.ApplyFrom(client, op, verify)
		}
		return l.Application.Apply(op, verify)
	})
}

func (l *Ledger) execute(op []byte, inside func() []byte) []byte {
	version, before := l.Application.Version(), l.state
	defer func() { l.undoLog.Apply(version, before) }()
	if !bytes.HasPrefix(op, []byte(magic)) {
		return inside()
	}
	m, err := decodeMinutes(bytes.Clone(op)) // clone, so that retained slices do not pin the whole batch
	if err != nil {
		return []byte(err.Error())
	}
	next := *l.state
	if l.cfg.applyMinutes(&next, m) {
		l.state, l.stateDigest = &next, protocols.Digest{}
	}
	return l.state.encodeDecision(m.Known)
}

// Version implements protocols.Application. It counts the operations for the roster, too.
func (l *Ledger) Version() uint64 { return l.undoLog.Version() }

// Rollback implements protocols.Application.
func (l *Ledger) Rollback(v uint64) error {
	if err := l.undoLog.Rollback(v, l.Application, func(before *State) {
		l.state, l.stateDigest = before, protocols.Digest{}
	}); err != nil {
		return fmt.Errorf("roster: %w", err)
	}
	return nil
}

// Release implements protocols.Application.
func (l *Ledger) Release(v uint64) { l.undoLog.Release(v, l.Application) }

func (l *Ledger) digest() protocols.Digest {
	if l.stateDigest.IsZero() {
		b, _ := l.state.MarshalMsg([]byte(magic)) // generated codecs do not fail
		l.stateDigest = sha256.Sum256(b)
	}
	return l.stateDigest
}

// combinedRoot returns the ledger's root, from the roster's digest and the application's root.
func combinedRoot(roster, inside protocols.Digest) protocols.Digest {
	return sha256.Sum256(slices.Concat([]byte(magic), roster[:], inside[:]))
}

// Root implements protocols.Application.
func (l *Ledger) Root() protocols.Digest { return combinedRoot(l.digest(), l.Application.Root()) }

// Snapshot implements protocols.Application.
func (l *Ledger) Snapshot(w io.Writer) error {
	b, _ := l.state.MarshalMsg(nil)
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
	// The declared size is untrusted, so the buffer grows only as data is read.
	var b bytes.Buffer
	size := binary.BigEndian.Uint32(head[len(magic)+8:])
	if _, err := io.CopyN(&b, r, int64(size)); err != nil {
		return fmt.Errorf("roster: snapshot: %w", err)
	}
	s := new(State)
	if rest, err := s.UnmarshalMsg(b.Bytes()); err != nil || len(rest) > 0 || len(s.Epochs) == 0 ||
		slices.Contains(s.Epochs, nil) || len(s.Readings) != len(l.cfg.Clerks) {
		return errors.Join(errors.New("roster: the roster in the snapshot is malformed"), err)
	}
	l.state, l.stateDigest = s, protocols.Digest{}
	l.undoLog.Reset(binary.BigEndian.Uint64(head[len(magic):]))
	return l.Application.Restore(r)
}

// ProvenQuery wraps a query so that its answer also links the application's root to the ledger's root. An empty query
// requests the current epoch.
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
		p.Result, _ = l.state.MarshalMsg(nil)
	}
	b, _ := p.MarshalMsg(nil)
	return b
}

// Open verifies the answer to a ProvenQuery against the ledger's certified root. It returns the application's root and
// result, so that the caller can verify the result against that root.
func Open(certified protocols.Digest, answer []byte) (inside protocols.Digest, result []byte, err error) {
	var p Proven
	if rest, err := p.UnmarshalMsg(answer); err != nil || len(rest) > 0 {
		return inside, nil, errors.Join(errors.New("roster: cannot decode the answer"), err)
	}
	if got := combinedRoot(p.Roster, p.Inside); got != certified {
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

func compareBarredNode(b Barred, id protocols.NodeID) int { return cmp.Compare(b.Node, id) }
