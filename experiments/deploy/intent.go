// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// intentFile says which commands have not finished. One may take several epochs. Given again after the first of them, it must not let as
// many others in once more.
const intentFile = "unfinished.yaml"

// intent is intentFile: the last command that has members join and leave, and the last one that gives them new keys.
type intent struct {
	Schema int      `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Hosts  []string `key:"hosts" doc:"hosts of the new members; an empty name means this machine"`
	Remove []int    `key:"remove" doc:"members to remove"`
	Join   []int    `key:"join" doc:"replicas created for this reconfiguration"`
	Rotate []int    `key:"rotate" doc:"members that get new keys, in order"`
}

func (c *Cluster) intent() (*intent, error) {
	x := &intent{Schema: 1}
	if _, err := os.Stat(c.Path(intentFile)); errors.Is(err, fs.ErrNotExist) {
		return x, nil
	}
	doc, err := strict.Read(c.Path(intentFile))
	if err != nil {
		return nil, err
	}
	return x, doc.Decode(x)
}

// intend changes the file, which is there only while it says something.
func (c *Cluster) intend(change func(x *intent)) error {
	x, err := c.intent()
	if err != nil {
		return err
	}
	if change(x); len(x.Hosts)+len(x.Remove)+len(x.Rotate) == 0 {
		return os.RemoveAll(c.Path(intentFile))
	}
	text, err := yaml.Marshal(strict.Text(*x, nil))
	if err != nil {
		return err
	}
	return wal.ReplaceFile(c.Path(intentFile), string(text))
}

// IntendTurnover notes that replicas were made for some hosts, and that some members are to leave. Without any, that is finished.
func (c *Cluster) IntendTurnover(hosts []string, remove, join []int) error {
	return c.intend(func(x *intent) { x.Hosts, x.Remove, x.Join = hosts, remove, join })
}

// ResumeTurnover returns the replicas that have yet to join, if the last command had these hosts and members that leave, and did not finish.
func (c *Cluster) ResumeTurnover(hosts []string, remove []int) (join []int, ok bool, err error) {
	last, err := c.intent()
	if err != nil {
		return nil, false, err
	}
	unknown := func(id int) bool { return id < 0 || id >= len(c.Replicas) }
	if len(hosts)+len(remove) == 0 || !slices.Equal(last.Hosts, hosts) || !slices.Equal(last.Remove, remove) || slices.ContainsFunc(last.Join, unknown) {
		return nil, false, nil
	}
	return slices.DeleteFunc(last.Join, func(id int) bool { return protocols.NodeID(id) < c.Record().Next }), true, nil
}

// IntendRotation notes that some members are to get new keys; without any, that is finished. It returns how many of them have theirs already:
// none, unless the same command stopped for the approvals of a proposal that still waits. Keys that were new long ago may be the stolen ones.
func (c *Cluster) IntendRotation(ids []int) (done int, err error) {
	waiting, err := c.Waiting()
	if err != nil {
		return 0, err
	}
	err = c.intend(func(x *intent) {
		if waiting != nil && slices.Equal(x.Rotate, ids) {
			done = max(slices.IndexFunc(ids, waiting.rotates), 0)
		}
		x.Rotate = ids
	})
	return done, err
}
