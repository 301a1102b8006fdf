// SPDX-License-Identifier: Apache-2.0

package node

import (
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Files of a cluster whose members have changed. cluster.yaml stays as it was when the cluster began.
const (
	// JoinedFile has addresses and keys of the replicas that came later, members or not.
	JoinedFile = "joined.yaml"
	// EpochsFile proves who the members are now. Replicas find out by themselves; others begin with it.
	EpochsFile = "epochs"
)

// Joined is joined.yaml.
type Joined struct {
	Schema   int       `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Replicas []Replica `key:"replicas" doc:"replicas added to those in the cluster file, in order; their ids continue from the last id in that file"`
}

// readJoined adds the replicas that came later.
func (c *Cluster) readJoined() error {
	if c.founders == 0 {
		c.founders, c.began = len(c.Replicas), slices.Clone(c.Replicas)
		c.setRelays(nil)
	}
	path := c.Path(JoinedFile)
	if _, err := os.Stat(path); err == nil {
		doc, err := strict.Read(path)
		if err != nil {
			return err
		}
		j := &Joined{Schema: 1}
		if err := doc.Decode(j); err != nil {
			return err
		}
		c.Replicas = slices.Concat(c.Replicas, j.Replicas)
	}
	if err := c.ReadEpochs(c.Path(EpochsFile)); err != nil {
		return err
	}
	return c.readAddresses()
}

// Refresh reads again who the replicas are. It reports whether there is news, and changes nothing otherwise, because others may be reading.
func (c *Cluster) Refresh() (bool, error) {
	now := *c
	now.Replicas, now.links = slices.Clone(c.began), nil
	if err := now.readJoined(); err != nil || len(now.Replicas) == len(c.Replicas) && len(now.links) == len(c.links) {
		return false, err
	}
	c.Replicas, c.links = now.Replicas, now.links
	c.applyIdentities(c.Record())
	return true, nil
}

// ReadEpochs reads from a file how the members have changed since the cluster began. Their present addresses and keys take the place of those that they
// had.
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
		c.adopt(links)
	}
	return nil
}

func (c *Cluster) adopt(links []epoch.Link) {
	for i := len(c.links); i < len(links); i++ { // a member may have joined and left in between
		c.setRelays(&links[i].Record)
		for _, m := range links[i].Record.Members {
			for int(m.ID) >= len(c.Replicas) { // it joined after this copy of the files was made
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

// serveEpochs answers with the chain of all epochs in the format of EpochsFile, or with an empty body if the parameter
// "after" already names the current epoch.
func (x *System) serveEpochs(w http.ResponseWriter, r *http.Request) {
	record, links := x.Epoch()
	if after, _ := strconv.ParseUint(r.FormValue("after"), 10, 64); after >= record.Epoch {
		return
	}
	data, err := epoch.Save(links)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_, _ = w.Write(data) // a client that has disconnected needs no answer
}

// SaveEpochs writes how the members have changed, if that is news.
func (c *Cluster) SaveEpochs(links []epoch.Link) error {
	if len(links) <= len(c.links) {
		return nil
	}
	c.adopt(links)
	return saveEpochs(c.Path(EpochsFile), links)
}

// Remember has a process of clients keep, in its own directory, how the members have changed: when it starts again, all that the files of
// the cluster name may have left. It reads what an earlier life kept, and returns the function for System.Follow.
func (c *Cluster) Remember(n *Node, logger *slog.Logger) (func(*epoch.Record, []epoch.Link), error) {
	path := n.file(EpochsFile)
	if err := c.ReadEpochs(path); err != nil {
		return nil, err
	}
	file := &epochsFile{path: path, saved: len(c.links)}
	return func(_ *epoch.Record, links []epoch.Link) {
		if err := file.save(links); err != nil {
			logger.Warn("cannot save the cluster membership; it will be fetched from peers at the next start", "error", err)
		}
	}, nil
}

func saveEpochs(path string, links []epoch.Link) error {
	data, err := epoch.Save(links)
	if err != nil {
		return err
	}
	return publish(path, string(data))
}

// publish writes a file that everybody may read, whole or not at all.
func publish(path, text string) error {
	if err := wal.ReplaceFile(path, text); err != nil {
		return err
	}
	return os.Chmod(path, 0o644)
}

// SaveJoined writes which replicas came later.
func (c *Cluster) SaveJoined(list []Replica) error {
	text, err := yaml.Marshal(strict.Text(Joined{Schema: 1, Replicas: list}, nil))
	if err != nil {
		return err
	}
	if err := publish(c.Path(JoinedFile), string(text)); err != nil {
		return err
	}
	c.Replicas = slices.Concat(c.Replicas[:c.founders:c.founders], list)
	return nil
}

// Founders is how many replicas the cluster began with.
func (c *Cluster) Founders() int { return c.founders }

// Record returns the record of the last epoch that is known here.
func (c *Cluster) Record() *epoch.Record {
	if n := len(c.links); n > 0 {
		return &c.links[n-1].Record
	}
	return c.Founding()
}

// Founding returns the record of the first epoch.
func (c *Cluster) Founding() *epoch.Record {
	var members []epoch.Member
	for _, r := range c.began {
		members = append(members, epoch.Member{Verify: protocols.Digest(r.Verify)})
	}
	var administrators []protocols.Digest
	for _, k := range c.Administrators {
		administrators = append(administrators, protocols.Digest(k))
	}
	return epoch.Founding(c.scenario.Entry().FaultModel, members, c.scenario.F, max(c.Approvals, 1), administrators)
}

// Present lists the replicas that are members now, as far as is known here, in ascending order.
func (c *Cluster) Present() []int {
	var list []int
	for _, id := range c.Record().Group() {
		list = append(list, int(id))
	}
	slices.Sort(list)
	return list
}

// Size is how many members there are, and how many of them may fail.
func (c *Cluster) Size() (n, f int) {
	r := c.Record()
	return len(r.Members), int(r.F)
}

// Changing reports whether the members of a protocol can change.
func Changing(e *protocols.Entry) bool {
	_, err := epoch.Of(e, epoch.Founding(e.FaultModel, make([]epoch.Member, e.Replicas(1)), 1, 1, nil), epoch.Options{})
	return err == nil
}

// changing returns the protocol of the cluster with members that can change, or as it is if that is not built for it.
func (c *Cluster) changing(e *protocols.Entry, opt epoch.Options) (*protocols.Entry, error) {
	if c.founders == 0 || !Changing(c.scenario.Entry()) { // no founders: it was put together by hand
		return e, nil
	}
	opt.LegacyBatchDigest, opt.Readers = c.BatchDigest < 2, c.followingReaders
	return epoch.Of(e, c.Founding(), opt)
}

// knownLinks returns epoch.Options.Known: the longest chain from the start of this process, from the cluster's file and
// from an exchange.
func (x *System) knownLinks() func() []epoch.Link {
	began, path := x.cluster.links, x.cluster.Path(EpochsFile)
	return func() []epoch.Link {
		if x.logOnly {
			return nil
		}
		known := began
		if links := x.exchanged.Load(); links != nil && len(*links) > len(known) {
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

// latest returns the last epoch that the nodes have entered, or that they will read from the files.
func (x *System) latest() (*epoch.Record, []epoch.Link) {
	if r, links := x.Epoch(); len(links) >= len(x.cluster.links) {
		return r, links
	}
	return x.cluster.Record(), x.cluster.links
}

// longestChain returns the links of latest, or those from an exchange if they lead further.
func (x *System) longestChain() []epoch.Link {
	_, links := x.latest()
	if exchanged := x.exchanged.Load(); exchanged != nil && len(*exchanged) > len(links) {
		return *exchanged
	}
	return links
}

// recordOf returns the record of an epoch that links reach.
func (c *Cluster) recordOf(number uint64, links []epoch.Link) *epoch.Record {
	if number == 0 {
		return c.Founding()
	}
	return &links[number-1].Record
}
