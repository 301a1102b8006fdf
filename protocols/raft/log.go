// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// log implements raft.Storage. It keeps the entries above prevIndex in memory, and presents the last durable
// application state as the snapshot. It holds all entries after that snapshot, and a few before it.
type log struct {
	prevIndex, prevTerm uint64
	entries             []*raftpb.Entry // starting at index prevIndex+1
	totalBytes          int             // total size of entries
	snapshot            SnapshotRecord  // describes the last durable application state; Index 0 is genesis
	// The state with which a raft.RawNode starts when it is built from this log.
	hardState raftpb.HardState
	members   Members
}

var _ raft.Storage = (*log)(nil)

// InitialState implements raft.Storage.
func (l *log) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return &raftpb.HardState{Term: l.hardState.Term, Vote: l.hardState.Vote, Commit: l.hardState.Commit}, l.members.confState(), nil
}

// Entries implements raft.Storage.
func (l *log) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	if lo <= l.prevIndex {
		return nil, raft.ErrCompacted
	}
	if hi > l.lastIndex()+1 {
		return nil, raft.ErrUnavailable
	}
	part := l.entries[lo-l.prevIndex-1 : hi-l.prevIndex-1]
	size := uint64(0)
	for i := range part {
		if size += uint64(entriesBytes(part[i : i+1])); i > 0 && size > maxSize {
			part = part[:i]
			break
		}
	}
	return part[:len(part):len(part)], nil
}

// entryOverheadBytes is the approximate size of an entry without its data, in bytes.
const entryOverheadBytes = 16

func entriesBytes(entries []*raftpb.Entry) (n int) {
	for _, e := range entries {
		n += len(e.GetData()) + entryOverheadBytes
	}
	return n
}

// Term implements raft.Storage.
func (l *log) Term(i uint64) (uint64, error) {
	switch {
	case i == l.prevIndex:
		return l.prevTerm, nil
	case i < l.prevIndex:
		return 0, raft.ErrCompacted
	case i > l.lastIndex():
		return 0, raft.ErrUnavailable
	}
	return l.entries[i-l.prevIndex-1].GetTerm(), nil
}

// LastIndex implements raft.Storage.
func (l *log) LastIndex() (uint64, error) { return l.lastIndex(), nil }

// FirstIndex implements raft.Storage.
func (l *log) FirstIndex() (uint64, error) { return l.prevIndex + 1, nil }

// Snapshot implements raft.Storage. The snapshot's data is only the digest of the application state.
func (l *log) Snapshot() (*raftpb.Snapshot, error) {
	s := &l.snapshot
	return &raftpb.Snapshot{Data: s.Digest[:], Metadata: &raftpb.SnapshotMetadata{
		Index: proto.Uint64(s.Index), Term: proto.Uint64(s.Term), ConfState: s.Members.confState(),
	}}, nil
}

func (l *log) lastIndex() uint64 { return l.prevIndex + uint64(len(l.entries)) }

// matches reports whether the entry at i has this term.
func (l *log) matches(i, term uint64) bool {
	t, err := l.Term(i)
	return err == nil && t == term
}

// append adds entries, replacing any existing entries from the first new index on. That index must be at most
// lastIndex()+1.
func (l *log) append(entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	keep := entries[0].GetIndex() - l.prevIndex - 1
	if keep < uint64(len(l.entries)) { // Raft may still hold a slice of the replaced entries
		l.totalBytes -= entriesBytes(l.entries[keep:])
		l.entries = l.entries[:keep:keep]
	}
	l.entries = append(l.entries, entries...)
	l.totalBytes += entriesBytes(entries)
}

// compact discards the entries up to i.
func (l *log) compact(i uint64) {
	if i <= l.prevIndex || i > l.lastIndex() {
		return
	}
	l.prevTerm, _ = l.Term(i) // cannot fail: i is in range
	l.totalBytes -= entriesBytes(l.entries[:i-l.prevIndex])
	l.entries = append([]*raftpb.Entry(nil), l.entries[i-l.prevIndex:]...)
	l.prevIndex = i
}

// installSnapshot makes the log start at a snapshot. It keeps the later entries if the log matches the snapshot's index
// and term.
func (l *log) installSnapshot(s *SnapshotRecord) {
	if l.matches(s.Index, s.Term) {
		l.compact(s.Index)
	} else {
		l.prevIndex, l.prevTerm, l.entries, l.totalBytes = s.Index, s.Term, nil, 0
	}
	l.snapshot, l.members = *s, s.Members
}

// toEntries converts the entries of a message or record to the library's type, numbering them from index.
func toEntries(index uint64, list []Entry) []*raftpb.Entry {
	out := make([]*raftpb.Entry, len(list))
	for i := range list {
		e := &list[i]
		out[i] = &raftpb.Entry{
			Term: proto.Uint64(e.Term), Index: proto.Uint64(index + uint64(i)), Type: raftpb.EntryType(e.Kind).Enum(), Data: e.Data,
		}
	}
	return out
}

func fromEntries(list []*raftpb.Entry) []Entry {
	if len(list) == 0 {
		return nil
	}
	out := make([]Entry, len(list))
	for i, e := range list {
		out[i] = Entry{Term: e.GetTerm(), Kind: uint8(e.GetType()), Data: e.GetData()}
	}
	return out
}
