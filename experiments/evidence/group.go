// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// GroupFile is the name of the file that stores a Group.
const GroupFile = "group.yaml"

// Group holds the public data of the nodes that gossip with each other.
type Group struct {
	Schema  int    `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Cluster int64  `key:"cluster" doc:"id that all signatures are bound to"`
	Path    string `key:"path" doc:"path of the instance that all signatures are bound to"`

	Hash      string `key:"hash" doc:"set hash function, as in the scenario"`
	Buffermap string `key:"buffermap" doc:"kind of the buffermap, as in the scenario"`
	// The parameters of pag.Relations, and the lifetime of updates in rounds.
	Successors int  `key:"successors" min:"1" max:"16" doc:"nodes that each node serves in a round"`
	Monitors   int  `key:"monitors" min:"1" max:"16" doc:"monitors of each node"`
	Targets    int  `key:"targets" min:"1" max:"16" doc:"nodes that each source serves in a round"`
	Regular    bool `key:"regular" doc:"whether every node has as many predecessors as successors"`
	Window     int  `key:"window" min:"1" doc:"rounds in which an update is forwarded"`
	Expiry     int  `key:"expiry" min:"1" doc:"rounds after which an update expires"`

	Nodes  []Node  `key:"nodes" doc:"the public keys of all nodes"`
	Epochs []Epoch `key:"epochs" doc:"the epochs, in order"`

	publicKeys map[protocols.NodeID]auth.Public
}

// Node holds the id and public key of one node.
type Node struct {
	ID     int64      `key:"id" min:"0" max:"2147483647" doc:"node id"`
	Verify strict.Key `key:"verify" doc:"Ed25519 public key that verifies its signatures"`
}

// Epoch describes the membership changes at the start of an epoch. The first epoch of a file lists all members instead.
type Epoch struct {
	Number int64      `key:"number" doc:"epoch number, from 0"`
	First  int64      `key:"first" doc:"first round of the epoch"`
	Seed   strict.Key `key:"seed" doc:"public randomness from which the relations between members are drawn"`
	// Only the first epoch lists Members and Sources. Later epochs list the changes.
	Members []int64 `key:"members" doc:"members; only in the file's first epoch"`
	Sources []int64 `key:"sources" doc:"sources; only in the file's first epoch"`
	Left    []int64 `key:"left" doc:"members and sources that left"`
	Joined  []int64 `key:"joined" doc:"members and sources that joined or rejoined"`
}

// NewGroup builds a Group from the nodes' configuration, the announced epochs and the public keys.
func NewGroup(c *pag.Config, cluster uint64, path string, epochs []*pag.Epoch, key func(protocols.NodeID) (auth.Public, bool)) (*Group, error) {
	if cluster > math.MaxInt64 {
		return nil, fmt.Errorf("cluster id %d is too large; the maximum is %d", cluster, int64(math.MaxInt64))
	}
	g := &Group{
		Schema: 1, Cluster: int64(cluster), Path: path, Hash: c.Scheme.Name(), Buffermap: c.Buffermap.Name(),
		Successors: c.Successors, Monitors: c.Monitors, Targets: c.Targets, Regular: c.Regular, Window: c.Window, Expiry: c.Expiry,
	}
	var all []protocols.NodeID
	for i, e := range epochs {
		x := Epoch{Number: int64(e.Number), First: int64(e.First), Seed: strict.Key(e.Seed), Joined: idsToInts(e.Joined)}
		if i == 0 {
			x.Members, x.Sources = idsToInts(e.Members), idsToInts(e.Sources)
		} else {
			for _, id := range slices.Concat(epochs[i-1].Members, epochs[i-1].Sources) {
				if !slices.Contains(e.Members, id) && !slices.Contains(e.Sources, id) {
					x.Left = append(x.Left, int64(id))
				}
			}
		}
		all = slices.Concat(all, e.Members, e.Sources)
		g.Epochs = append(g.Epochs, x)
	}
	slices.Sort(all)
	for _, id := range slices.Compact(all) {
		p, ok := key(id)
		if !ok {
			return nil, fmt.Errorf("node %d has no public key", id)
		}
		g.Nodes = append(g.Nodes, Node{ID: int64(id), Verify: p.Verify})
	}
	// Check that a reader of the file reconstructs the same epochs.
	decoded, err := g.epochs()
	if err != nil {
		return nil, err
	}
	for i, e := range epochs {
		if a, b := encodeEpoch(e), encodeEpoch(decoded[i]); string(a) != string(b) {
			return nil, fmt.Errorf("epoch %d cannot be derived from the previous epoch and the nodes that joined", e.Number)
		}
	}
	return g, nil
}

func encodeEpoch(e *pag.Epoch) []byte {
	b, err := e.MarshalMsg(nil)
	if err != nil {
		panic(err) // encoding an epoch cannot fail
	}
	return b
}

func idsToInts(ids []protocols.NodeID) []int64 {
	out := make([]int64, len(ids))
	for i, id := range ids {
		out[i] = int64(id)
	}
	return out
}

func intsToIDs(ids []int64) ([]protocols.NodeID, error) {
	out := make([]protocols.NodeID, len(ids))
	for i, id := range ids {
		if id < 0 || id > math.MaxInt32 {
			return nil, fmt.Errorf("%d is not a valid node id; the allowed range is 0 to %d", id, math.MaxInt32)
		}
		out[i] = protocols.NodeID(id)
	}
	return out, nil
}

// epochs reconstructs the full epochs from the stored changes.
func (g *Group) epochs() ([]*pag.Epoch, error) {
	var out []*pag.Epoch
	for i, x := range g.Epochs {
		lists := make([][]protocols.NodeID, 4)
		for j, ids := range [][]int64{x.Members, x.Sources, x.Left, x.Joined} {
			var err error
			if lists[j], err = intsToIDs(ids); err != nil {
				return nil, fmt.Errorf("epochs[%d]: %w", i, err)
			}
		}
		if i == 0 {
			if len(x.Left) > 0 {
				return nil, errors.New("epochs[0]: left must be empty in the first epoch of the file")
			}
			out = append(out, &pag.Epoch{Members: lists[0], Sources: lists[1], Joined: lists[3]})
		} else {
			if len(x.Members)+len(x.Sources) > 0 {
				return nil, fmt.Errorf("epochs[%d]: only the first epoch lists members and sources; use left and joined", i)
			}
			out = append(out, out[i-1].Next(uint64(x.First), lists[2], lists[3]))
		}
		e := out[i]
		e.Number, e.First, e.Seed = uint64(x.Number), uint64(x.First), protocols.Digest(x.Seed)
		if i > 0 && (e.Number <= out[i-1].Number || e.First < out[i-1].First) {
			return nil, fmt.Errorf("epochs[%d]: epoch %d (first round %d) is out of order after epoch %d (first round %d)", i, e.Number, e.First, out[i-1].Number, out[i-1].First)
		}
	}
	if len(out) == 0 {
		return nil, errors.New("epochs is empty; a group needs at least one epoch")
	}
	return out, nil
}

// Text returns the Group as YAML.
func (g *Group) Text() ([]byte, error) { return yaml.Marshal(strict.Text(*g, nil)) }

// ReadGroup reads a group file.
func ReadGroup(path string) (*Group, error) {
	doc, err := strict.Read(path)
	if err != nil {
		return nil, err
	}
	g := &Group{Schema: 1}
	if err := doc.Decode(g); err != nil {
		return nil, err
	}
	return g, nil
}

// Public implements auth.Directory.
func (g *Group) Public(id protocols.NodeID) (auth.Public, bool) {
	p, ok := g.publicKeys[id]
	return p, ok
}

// Range implements auth.Directory.
func (g *Group) Range(id protocols.NodeID) (protocols.NodeID, int) { return id, 1 }

// Judge checks verdicts about the nodes of a Group.
type Judge struct {
	config *pag.Config
	epochs []*pag.Epoch
	auth   protocols.Auth
	path   string
}

// Judge returns a verifier that uses only the data in the Group.
func (g *Group) Judge() (*Judge, error) {
	j := &Judge{path: g.Path}
	var err error
	if j.epochs, err = g.epochs(); err != nil {
		return nil, err
	}
	c := &pag.Config{
		Relations: pag.Relations{Successors: g.Successors, Monitors: g.Monitors, Targets: g.Targets, Regular: g.Regular},
		Genesis:   j.epochs[0], Window: g.Window, Expiry: g.Expiry, Memory: 1, Round: time.Second,
	}
	if c.Scheme, err = sethash.New(g.Hash); err != nil {
		return nil, err
	}
	if c.Buffermap, err = sethash.NewBuffermap(g.Buffermap, c.Scheme); err != nil {
		return nil, err
	}
	if err := c.Check(); err != nil {
		return nil, err
	}
	g.publicKeys = make(map[protocols.NodeID]auth.Public, len(g.Nodes))
	for _, n := range g.Nodes {
		g.publicKeys[protocols.NodeID(n.ID)] = auth.Public{Verify: n.Verify}
	}
	// The verifier never signs, so its private seed can be zero.
	keys, err := auth.NewKeys(uint64(g.Cluster), protocols.Nobody, [32]byte{}, g, auth.CMAC)
	if err != nil {
		return nil, err
	}
	j.config, j.auth = c, auth.New(keys, g.Path, nil)
	return j, nil
}

// Prove verifies a verdict. It returns nil if the evidence proves the accusation.
func (j *Judge) Prove(v *pag.Verdict) error {
	return pag.Prove(j.config, j.epochs, j.auth, j.path, v)
}
