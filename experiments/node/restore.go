// SPDX-License-Identifier: Apache-2.0

package node

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// StateFile is the state that a restored cluster begins with.
const StateFile = "restored.state"

// Restored says in cluster.yaml where the ledger of a cluster comes from: the state of another one, which its replicas had certified.
// Each replica compares File with State before it begins.
type Restored struct {
	File    string `key:"file" doc:"state file, in the same directory"`
	Cluster int64  `key:"cluster" min:"0" doc:"id of the cluster that the state comes from"`
	Applied int64  `key:"applied" min:"0" doc:"number of requests that the source cluster had executed"`
	State   Key    `key:"state" doc:"digest of the state, certified by the replicas of the source cluster"`
	// Chains are those of all restorations so far.
	Chains []int64 `key:"chains" min:"1" max:"4294967295" doc:"chain ids assigned to a marketplace after its first, one per restore; the last is current"`
	// Accounts and Rules are there if the validators of a marketplace had changed.
	Accounts []int64 `key:"accounts" min:"0" doc:"for each replica, the account that receives its share of the fees, or 0 for none; if omitted, the genesis validators apply"`
	Rules    int64   `key:"rules" min:"0" max:"255" doc:"version to which the ledger rules were upgraded"`
}

// Empty implements strict.Emptier.
func (r Restored) Empty() bool { return r.File == "" }

func (r *Restored) successors() (list []uint32) {
	for _, c := range r.Chains {
		list = append(list, uint32(c))
	}
	return list
}

// genesis is what stands for the beginning of the ledger in the data of the replicas: own, or for a restored one something that no other
// cluster has.
func (r *Restored) genesis(own protocols.Digest) protocols.Digest {
	if r.Empty() {
		return own
	}
	b := append([]byte("edgebft/restored/v1"), own[:]...)
	b = append(binary.BigEndian.AppendUint64(b, uint64(r.Cluster)), r.State[:]...)
	for _, c := range r.Chains {
		b = binary.BigEndian.AppendUint64(b, uint64(c))
	}
	return sha256.Sum256(b)
}

// Ledger is what a marketplace that people founded began with, nil for others.
func (c *Cluster) Ledger() *market.Genesis {
	if c.founding == nil {
		return nil
	}
	g := c.founding.Genesis()
	g.Successors = c.Restored.successors()
	return g
}

// FirstBackup is the first client id of the first process that takes backups.
const FirstBackup = protocols.FirstClient + 15_000_000

// keepers are the clients that may copy the state: the first of each process that takes backups. Clusters of earlier releases have none of
// these; there it is the last client of the load's process, which only makes ledger time advance, and runs while nobody loads the
// cluster.
func (c *Cluster) keepers() (ids protocols.Group) {
	if c == nil {
		return nil
	}
	for i := range c.Backups {
		ids = append(ids, protocols.NodeID(c.Backups[i].First))
	}
	if len(ids) == 0 && len(c.Clients) > 0 {
		g := &c.Clients[0]
		ids = protocols.Group{protocols.NodeID(g.First) + protocols.NodeID(g.Count) - 1}
	}
	return ids
}

// Keeper is the client that may copy the state, in the process whose ids begin with first.
func (c *Cluster) Keeper() (first, keeper protocols.NodeID, ok bool) {
	ids := c.keepers()
	switch {
	case len(ids) == 0:
		return 0, 0, false
	case len(c.Backups) == 0:
		return protocols.NodeID(c.Clients[0].First), ids[0], true
	}
	return ids[0], ids[0], true
}

// NewKeeper is NewSystem for a process that copies the state: its Entry has these clients. There is a new one for each epoch of members.
func NewKeeper(c *Cluster, newClient func(*protocols.Config) protocols.Client) (*System, error) {
	e := *c.scenario.Entry()
	e.NewClient = func(c *protocols.Config) protocols.Client { return copying{newClient(c)} }
	return newSystem(c, c.scenario, &e)
}

// copying is a client that invokes nothing, so it has no request to carry into another epoch.
type copying struct{ protocols.Client }

// Resume is what package epoch asks of clients that may have several requests open.
func (copying) Resume(uint64, uint64, []byte) {}

// Proven returns the record of the members to whom links lead from those that the cluster began with.
func (c *Cluster) Proven(links []epoch.Link, auth protocols.Auth) (*epoch.Record, error) {
	return epoch.Prove(c.Founding(), links, auth)
}

// inherited opens the state that the ledger goes on from.
func (c *Cluster) inherited() func() (protocols.State, protocols.Digest, error) {
	if c == nil || c.Restored.Empty() {
		return nil
	}
	return func() (protocols.State, protocols.Digest, error) {
		s, err := OpenState(filepath.Join(c.Dir, c.Restored.File))
		if err != nil {
			return nil, protocols.Digest{}, err
		}
		return s, protocols.Digest(c.Restored.State), nil
	}
}

// Inheritance returns the state that the ledger goes on from, for processes beside the replicas.
func (c *Cluster) Inheritance() (*smr.Executor, error) {
	x, err := NewSystem(c, c.scenario)
	if err != nil {
		return nil, err
	}
	state, digest, err := c.inherited()()
	if err != nil {
		return nil, err
	}
	defer state.Release()
	hasher := auth.New(auth.NewReal(uint64(c.ID), nil).Keys(protocols.FirstClient), "", nil) // no other key is asked for
	return x.Revive(hasher, c.Founding(), state, digest)
}

// FileState is a protocols.State in a file of its own, for programs that have no log. It belongs to one goroutine.
type FileState struct {
	file *os.File
	size int64
	room []byte // written, but not in the file yet; or read from at on
	at   int64  // -1 while it is written
	err  error
}

// stateRoom is how much of a state is read and written at once.
const stateRoom = 256 << 10

// NewState makes a state on the disk of a directory. Its file has no name, so that it is gone with the process. An error is reported by
// Write.
func NewState(dir string) *FileState {
	s := &FileState{at: -1}
	if s.file, s.err = os.CreateTemp(dir, "state-*"); s.err == nil {
		s.err = os.Remove(s.file.Name())
	}
	return s
}

// OpenState opens a file that has a state.
func OpenState(path string) (*FileState, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &FileState{file: f, size: info.Size()}, nil
}

// Write implements io.Writer.
func (s *FileState) Write(b []byte) (int, error) {
	if s.at >= 0 && s.err == nil {
		return 0, fmt.Errorf("%s: cannot write to a state after it has been read", s.file.Name())
	}
	s.room, s.size = append(s.room, b...), s.size+int64(len(b))
	if len(s.room) >= stateRoom {
		s.flush()
	}
	return len(b), s.err
}

func (s *FileState) flush() {
	if s.err == nil {
		_, s.err = s.file.Write(s.room)
	}
	s.room = s.room[:0]
}

// ReadAt implements io.ReaderAt.
func (s *FileState) ReadAt(b []byte, at int64) (int, error) {
	if s.at < 0 {
		s.flush()
		s.at = 0
	}
	done := 0
	for done < len(b) && s.err == nil {
		if at >= s.size {
			return done, io.EOF
		}
		if at < s.at || at >= s.at+int64(len(s.room)) {
			s.room = append(s.room[:0], make([]byte, min(stateRoom, s.size-at))...)
			s.at = at
			if _, err := s.file.ReadAt(s.room, at); err != nil {
				s.room = s.room[:0]
				return done, err
			}
		}
		n := copy(b[done:], s.room[at-s.at:])
		done, at = done+n, at+int64(n)
	}
	return done, s.err
}

// Size implements protocols.State.
func (s *FileState) Size() int64 { return s.size }

// Release implements protocols.State.
func (s *FileState) Release() {
	if s.file != nil {
		_ = s.file.Close() // what was written is not needed any more
		s.file = nil
	}
}

// FirstChain is the chain id that the marketplace began with.
func (c *Cluster) FirstChain() int64 {
	if c.founding != nil {
		return c.founding.Chain
	}
	return chain
}

// Anchor names a cluster by what it began with and no change of its members touches: its id, how many may fail, and the keys that
// everything else is checked with in the end. Who knows it can tell whether a backup is of that cluster.
func (c *Cluster) Anchor() string {
	b := append([]byte("edgebft/anchor/v1"), c.Signatures...)
	b = binary.BigEndian.AppendUint64(b, uint64(c.ID))
	b = binary.BigEndian.AppendUint32(b, uint32(c.scenario.F))
	for i := range c.began { // as they were then: keys change
		b = append(b, c.began[i].Verify[:]...)
	}
	return fmt.Sprintf("%x", sha256.Sum256(b))
}
