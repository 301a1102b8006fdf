// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// AddressesFile holds replica addresses that take precedence over the addresses in all other files and in the epoch
// records. Replicas are identified by their keys, so a change of address needs no consensus, and works while the
// cluster is down.
const AddressesFile = "addresses.yaml"

type addressesFile struct {
	Schema   int            `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Revision int            `key:"revision" min:"0" doc:"number of changes so far; cluster deploy never installs a lower one"`
	Replicas []movedReplica `key:"replicas" doc:"replicas that have moved"`
}

type movedReplica struct {
	Replica int    `key:"replica" min:"0" doc:"replica id"`
	Address string `key:"address" doc:"address at which other nodes reach it, host:port"`
}

func (c *Cluster) parseAddressesFile() (text addressesFile, err error) {
	if _, err := os.Stat(c.Path(AddressesFile)); errors.Is(err, fs.ErrNotExist) {
		return text, nil
	}
	doc, err := strict.Read(c.Path(AddressesFile))
	if err != nil {
		return text, err
	}
	text.Schema = 1
	if err := doc.Decode(&text); err != nil {
		return text, err
	}
	for i, m := range text.Replicas {
		if _, _, err := net.SplitHostPort(m.Address); err != nil {
			return text, doc.Errorf(fmt.Sprintf("replicas[%d]", i), "%q is not a valid address; write host:port", m.Address)
		}
	}
	return text, nil
}

func (c *Cluster) reloadAddresses() error {
	text, err := c.parseAddressesFile()
	c.movedReplicas, c.addressesRevision = text.Replicas, text.Revision
	c.applyAddresses()
	return err
}

func (c *Cluster) applyAddresses() {
	for _, m := range c.movedReplicas {
		if m.Replica < len(c.Replicas) {
			c.Replicas[m.Replica].Address = m.Address
		}
	}
}

// movedAddressOf returns a replica's address in AddressesFile, or "" if the replica has not moved. Every call rereads
// the file, so that running processes pick up new addresses.
func (c *Cluster) movedAddressOf(replica protocols.NodeID) string {
	text, err := c.parseAddressesFile()
	moved := text.Replicas
	if err != nil {
		moved = c.movedReplicas
	}
	if i := slices.IndexFunc(moved, func(m movedReplica) bool { return m.Replica == int(replica) }); i >= 0 {
		return moved[i].Address
	}
	return ""
}

// SaveAddresses records the current addresses of some replicas in AddressesFile.
func (c *Cluster) SaveAddresses(ids []int) error {
	c.movedReplicas = slices.DeleteFunc(slices.Clone(c.movedReplicas),
		func(m movedReplica) bool { return slices.Contains(ids, m.Replica) })
	for _, id := range ids {
		c.movedReplicas = append(c.movedReplicas, movedReplica{id, c.Replicas[id].Address})
	}
	slices.SortFunc(c.movedReplicas, func(a, b movedReplica) int { return a.Replica - b.Replica })
	c.addressesRevision++
	text := fmt.Sprintf("schema: 1\nrevision: %d\nreplicas:\n", c.addressesRevision)
	for _, m := range c.movedReplicas {
		text += fmt.Sprintf("  - {replica: %d, address: %q}\n", m.Replica, m.Address)
	}
	return writePublicFile(c.Path(AddressesFile), text)
}

// AddressesRevision returns the revision of AddressesFile, or 0 if that file does not exist.
func (c *Cluster) AddressesRevision() int { return c.addressesRevision }

// IgnoredAddress returns an error if the address of a member was edited in the cluster file. Addresses in that file
// apply only until the first reconfiguration.
func (c *Cluster) IgnoredAddress() error {
	for _, id := range c.Present() {
		if id < len(c.initialReplicas) && c.initialReplicas[id].Address != c.Replicas[id].Address &&
			!slices.ContainsFunc(c.movedReplicas, func(m movedReplica) bool { return m.Replica == id }) {
			return fmt.Errorf("%s has %s for replica %d, but the members have agreed on %s; change addresses with edgebft cluster member move",
				ClusterFile, c.initialReplicas[id].Address, id, c.Replicas[id].Address)
		}
	}
	return nil
}
