// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/strict"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// intentFile says which command is changing the members. Such a command may take several epochs. Given again after the first of them, it
// must not let as many others in once more.
const intentFile = "unfinished.yaml"

// Intent is a command that changes the members.
type Intent struct {
	Schema int      `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Hosts  []string `key:"hosts" doc:"machines of the new members; an empty name is this one"`
	Remove []int    `key:"remove" doc:"members that leave"`
	Join   []int    `key:"join" doc:"replicas that were made for it"`
}

// Resume returns the replicas that have yet to join, if the last command had these hosts and members that leave, and did not finish.
func (c *Cluster) Resume(hosts []string, remove []int) (join []int, ok bool, err error) {
	path := c.Path(intentFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	doc, err := strict.Read(path)
	if err != nil {
		return nil, false, err
	}
	last := &Intent{Schema: 1}
	if err := doc.Decode(last); err != nil {
		return nil, false, err
	}
	unknown := func(id int) bool { return id < 0 || id >= len(c.Replicas) }
	if !slices.Equal(last.Hosts, hosts) || !slices.Equal(last.Remove, remove) || slices.ContainsFunc(last.Join, unknown) {
		return nil, false, nil
	}
	return slices.DeleteFunc(last.Join, func(id int) bool { return protocols.NodeID(id) < c.Record().Next }), true, nil
}

// Intend notes a command until Finished is called.
func (c *Cluster) Intend(x Intent) error {
	x.Schema = 1
	text, err := yaml.Marshal(strict.Text(x, nil))
	if err != nil {
		return err
	}
	return wal.ReplaceFile(c.Path(intentFile), string(text))
}

// Finished says that no command has anything left to do.
func (c *Cluster) Finished() error { return os.RemoveAll(c.Path(intentFile)) }
