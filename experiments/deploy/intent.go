// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// unfinishedCommandsFile records unfinished commands. A command may span several epochs. If a command is rerun after it
// has completed its first epoch change, it must resume instead of adding another set of members.
const unfinishedCommandsFile = "unfinished.yaml"

// unfinishedCommands is the content of unfinishedCommandsFile: the last membership change and the last key rotation.
type unfinishedCommands struct {
	Schema int      `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	Hosts  []string `key:"hosts" doc:"hosts of the new members; an empty name means this machine"`
	Remove []int    `key:"remove" doc:"members to remove"`
	Join   []int    `key:"join" doc:"replicas created for this reconfiguration"`
	Rotate []int    `key:"rotate" doc:"members that get new keys, in order"`
}

func (c *Cluster) readUnfinishedCommands() (*unfinishedCommands, error) {
	x := &unfinishedCommands{Schema: 1}
	if _, err := os.Stat(c.Path(unfinishedCommandsFile)); errors.Is(err, fs.ErrNotExist) {
		return x, nil
	}
	doc, err := strict.Read(c.Path(unfinishedCommandsFile))
	if err != nil {
		return nil, err
	}
	return x, doc.Decode(x)
}

// updateUnfinishedCommands applies the callback "change" to the content of unfinishedCommandsFile, and removes the file
// if no command is unfinished.
func (c *Cluster) updateUnfinishedCommands(change func(x *unfinishedCommands)) error {
	x, err := c.readUnfinishedCommands()
	if err != nil {
		return err
	}
	if change(x); len(x.Hosts)+len(x.Remove)+len(x.Rotate) == 0 {
		return os.RemoveAll(c.Path(unfinishedCommandsFile))
	}
	text, err := yaml.Marshal(strict.Text(*x, nil))
	if err != nil {
		return err
	}
	return wal.ReplaceFile(c.Path(unfinishedCommandsFile), string(text))
}

// IntendTurnover records a reconfiguration in progress: the hosts of the new members, the members to remove and the
// replicas created to join. Empty arguments mark it as finished.
func (c *Cluster) IntendTurnover(hosts []string, remove, join []int) error {
	return c.updateUnfinishedCommands(func(x *unfinishedCommands) { x.Hosts, x.Remove, x.Join = hosts, remove, join })
}

// ResumeTurnover reports whether an unfinished reconfiguration had the same hosts and removals. If so, it returns the
// replicas that have yet to join.
func (c *Cluster) ResumeTurnover(hosts []string, remove []int) (join []int, ok bool, err error) {
	last, err := c.readUnfinishedCommands()
	if err != nil {
		return nil, false, err
	}
	unknown := func(id int) bool { return id < 0 || id >= len(c.Replicas) }
	if len(hosts)+len(remove) == 0 || !slices.Equal(last.Hosts, hosts) || !slices.Equal(last.Remove, remove) || slices.ContainsFunc(last.Join, unknown) {
		return nil, false, nil
	}
	return slices.DeleteFunc(last.Join, func(id int) bool { return protocols.NodeID(id) < c.Record().Next }), true, nil
}

// IntendRotation records a key rotation in progress for the given members. An empty list marks the rotation as
// finished.
//
// It returns the number of members that the caller can skip because they already have new keys. That number is 0 unless
// the same command stopped for approvals and its proposal is still pending. Older attempts at the rotation do not
// count, because the keys that they generated may have been stolen since.
func (c *Cluster) IntendRotation(ids []int) (done int, err error) {
	waiting, err := c.Waiting()
	if err != nil {
		return 0, err
	}
	err = c.updateUnfinishedCommands(func(x *unfinishedCommands) {
		if waiting != nil && slices.Equal(x.Rotate, ids) {
			done = max(slices.IndexFunc(ids, waiting.rotatesKeyOf), 0)
		}
		x.Rotate = ids
	})
	return done, err
}
