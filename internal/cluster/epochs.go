// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// These files record membership changes. cluster.yaml keeps the initial membership.
const (
	// JoinedFile has the addresses and keys of all replicas added later, whether or not they are currently members.
	JoinedFile = "joined.yaml"
	// EpochsFile has the chain of epochs that proves the current membership. Replicas learn the chain through the
	// protocol; other processes start from this file.
	EpochsFile = "epochs"
)

// Joined holds the contents of joined.yaml.
type Joined struct {
	Schema   int       `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Replicas []Replica `key:"replicas" doc:"replicas added to those in the cluster file, in order; their ids continue from the last id in that file"`
}

// readMembershipFiles applies JoinedFile, EpochsFile and AddressesFile.
func (c *Cluster) readMembershipFiles() error {
	if c.initialReplicaCount == 0 {
		c.initialReplicaCount, c.initialReplicas = len(c.Replicas), slices.Clone(c.Replicas)
		c.setRelays(nil)
	}
	joined, err := c.readJoinedReplicas()
	if err != nil {
		return err
	}
	c.Replicas = slices.Concat(c.Replicas, joined)
	if err := c.ReadEpochs(c.Path(EpochsFile)); err != nil {
		return err
	}
	return c.reloadAddresses()
}

// readJoinedReplicas reads JoinedFile, if it exists.
func (c *Cluster) readJoinedReplicas() ([]Replica, error) {
	path, j := c.Path(JoinedFile), &Joined{Schema: 1}
	if _, err := os.Stat(path); err == nil {
		doc, err := strict.Read(path)
		if err != nil {
			return nil, err
		}
		if err := doc.Decode(j); err != nil {
			return nil, err
		}
	}
	return j.Replicas, nil
}

// Refresh rereads the membership files and reports whether they have changed. If they have not, Refresh does not write
// to c, because other goroutines may be reading c.
func (c *Cluster) Refresh() (bool, error) {
	updated := *c
	updated.Replicas, updated.links = slices.Clone(c.initialReplicas), nil
	if err := updated.readMembershipFiles(); err != nil || len(updated.Replicas) == len(c.Replicas) &&
		len(updated.links) == len(c.links) {
		return false, err
	}
	c.Replicas, c.links = updated.Replicas, updated.links
	c.applyIdentities(c.Record())
	return true, nil
}

// ReadEpochs reads a chain of epochs from a file, if the file exists. If that chain is longer than c's chain, c adopts
// it and updates the members' addresses and keys.
func (c *Cluster) ReadEpochs(path string) error {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	links, err := epoch.Saved(data)
	if err != nil {
		return c.doc.Errorf("", "%s: %w", path, err)
	}
	if len(links) > len(c.links) {
		AdoptEpochs(c, links)
	}
	return nil
}

// AdoptEpochs applies a chain of epochs that extends the known chain. It does not verify the chain.
func AdoptEpochs(c *Cluster, links []epoch.Link) {
	for i := len(c.links); i < len(links); i++ { // a member may have joined and left within these epochs
		c.setRelays(&links[i].Record)
		for _, m := range links[i].Record.Members {
			for int(m.ID) >= len(c.Replicas) { // the member joined after these files were copied
				c.Replicas = append(c.Replicas, Replica{})
			}
			if m.Address != "" {
				r := &c.Replicas[m.ID]
				r.Address, r.TLS, r.Verify, r.Agree = m.Address, Key(m.TLS), Key(m.Verify), Key(m.Agree)
			}
		}
	}
	c.links = links
	c.applyAddresses()
	c.applyIdentities(c.Record())
}

// SaveEpochs adopts a chain of epochs and writes it to EpochsFile, provided that the chain is longer than the known
// chain.
func (c *Cluster) SaveEpochs(links []epoch.Link) error {
	if len(links) <= len(c.links) {
		return nil
	}
	AdoptEpochs(c, links)
	return saveEpochs(c.Path(EpochsFile), links)
}

// Remember reads the chain of epochs from a client process's own directory, and returns a function for System.Follow
// that saves later epochs there. Without this copy, a restarted client could not connect after every replica named in
// the cluster's files has left the cluster.
func (c *Cluster) Remember(n *Node, logger *slog.Logger) (func(*epoch.Record, []epoch.Link), error) {
	path := n.resolvePath(EpochsFile)
	if err := c.ReadEpochs(path); err != nil {
		return nil, err
	}
	file := &EpochStore{Path: path, savedLinkCount: len(c.links)}
	return func(_ *epoch.Record, links []epoch.Link) {
		if err := file.Save(links); err != nil {
			logger.Warn("cannot save the cluster membership; it will be fetched from peers at the next start", "error", err)
		}
	}, nil
}

func saveEpochs(path string, links []epoch.Link) error {
	data, err := epoch.Save(links)
	if err != nil {
		return err
	}
	return writePublicFile(path, string(data))
}

// writePublicFile atomically replaces a world-readable file.
func writePublicFile(path, text string) error {
	return disk.WriteAtomic(path, disk.AtomicOptions{Perm: 0o644, IgnoreUmask: true}, disk.Bytes([]byte(text)))
}

// SaveJoined replaces the list of added replicas, in c and in JoinedFile.
func (c *Cluster) SaveJoined(list []Replica) error {
	text, err := yaml.Marshal(strict.Text(Joined{Schema: 1, Replicas: list}, nil))
	if err != nil {
		return err
	}
	if err := writePublicFile(c.Path(JoinedFile), string(text)); err != nil {
		return err
	}
	c.Replicas = slices.Concat(c.Replicas[:c.initialReplicaCount:c.initialReplicaCount], list)
	return nil
}

// Founders returns the initial number of replicas.
func (c *Cluster) Founders() int { return c.initialReplicaCount }

// Record returns the record of the last known epoch.
func (c *Cluster) Record() *epoch.Record {
	if n := len(c.links); n > 0 {
		return &c.links[n-1].Record
	}
	return c.Founding()
}

// Founding returns the record of the first epoch.
func (c *Cluster) Founding() *epoch.Record {
	var members []epoch.Member
	for _, r := range c.initialReplicas {
		members = append(members, epoch.Member{Verify: protocols.Digest(r.Verify)})
	}
	var administrators []protocols.Digest
	for _, k := range c.Administrators {
		administrators = append(administrators, protocols.Digest(k))
	}
	r := epoch.Founding(c.scenario.Entry().FaultModel, members, c.scenario.F, max(c.Approvals, 1), administrators)
	r.Version = max(r.Version, uint32(c.InitialVersion))
	return r
}

// Present returns the ids of the members in the last known epoch, in ascending order.
func (c *Cluster) Present() []int {
	var list []int
	for _, id := range c.Record().Group() {
		list = append(list, int(id))
	}
	slices.Sort(list)
	return list
}

// Size returns the number of members (n) and the number of tolerated faults (f) in the last known epoch.
func (c *Cluster) Size() (n, f int) {
	r := c.Record()
	return len(r.Members), int(r.F)
}

// Changing reports whether a protocol supports reconfiguration.
func Changing(e *protocols.Entry) bool {
	_, err := epoch.Of(e, epoch.Founding(e.FaultModel, make([]epoch.Member, e.Replicas(1)), 1, 1, nil), epoch.Options{})
	return err == nil
}

// withEpochs wraps the protocol e so that its membership can be reconfigured. It returns e unchanged if the protocol
// does not support reconfiguration.
func (c *Cluster) withEpochs(e *protocols.Entry, opt epoch.Options) (*protocols.Entry, error) {
	if c.initialReplicaCount == 0 || !Changing(c.scenario.Entry()) { // the count is 0 unless LoadCluster built c
		return e, nil
	}
	opt.LegacyBatchDigest, opt.Readers = c.BatchDigest < 2, c.followerBlockReaders
	opt.LegacySnapshots = !c.backgroundSnapshots
	return epoch.Of(e, c.Founding(), opt)
}

// knownLinksFunc returns the function for epoch.Options.Known. That function picks the longest of three epoch chains:
// the chain known at startup, the chain in EpochsFile, and the chain received from peers.
func (x *System) knownLinksFunc() func() []epoch.Link {
	atStartup, path := x.cluster.links, x.cluster.Path(EpochsFile)
	return func() []epoch.Link {
		if x.ignoresLaterEpochs {
			return nil
		}
		known := atStartup
		if links := x.linksFromPeers.Load(); links != nil && len(*links) > len(known) {
			known = *links
		}
		if data, err := os.ReadFile(path); err == nil {
			if links, err := epoch.Saved(data); err == nil && len(links) >= len(known) {
				known = links
			}
		}
		return known
	}
}

// LatestEpoch returns the record and the chain of the latest epoch known to this process. That is the later of the last
// epoch that a node has entered and the last epoch loaded from the cluster's files.
func LatestEpoch(x *System) (*epoch.Record, []epoch.Link) {
	if r, links := x.Epoch(); len(links) >= len(x.cluster.links) {
		return r, links
	}
	return x.cluster.Record(), x.cluster.links
}

// LongestChain returns the links of LatestEpoch, or the chain given to OfferEpochs if that is longer.
func LongestChain(x *System) []epoch.Link {
	_, links := LatestEpoch(x)
	if exchanged := x.linksFromPeers.Load(); exchanged != nil && len(*exchanged) > len(links) {
		return *exchanged
	}
	return links
}

// RecordOf returns the record of the epoch with the given number, which must not exceed len(links).
func RecordOf(c *Cluster, number uint64, links []epoch.Link) *epoch.Record {
	if number == 0 {
		return c.Founding()
	}
	return &links[number-1].Record
}

// Links returns the chain of epochs, from the first epoch to the last epoch that c has read.
func Links(c *Cluster) []epoch.Link { return c.links }
