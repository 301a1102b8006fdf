// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
)

// NextKeys has the machine of a replica make the secret that the replica uses as soon as the members agree on it, unless one waits there
// already. certify returns the certificate for its public keys, which goes there, too.
func NextKeys(ctx context.Context, c *node.Cluster, replica int, o Options, certify func(k node.Keys) ([]byte, error)) (err error) {
	all, err := machines(c, &o)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(m *machine) bool { return m.Replica != replica })
	if len(all) == 0 {
		return exit.Errorf(exit.Usage, "replica %d has no machine", replica)
	}
	disconnect, err := connect(all)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	if err := lookAtAll(ctx, all, o.Programs, func(*machine) []string { return nil }); err != nil {
		return err
	}
	m := all[0]
	said, err := m.run(ctx, keysScript, nil, node.NextSuffix)
	if err != nil {
		return m.named(err)
	}
	keys, err := node.ParseKeys(said)
	if err != nil {
		return m.named(err)
	}
	certificate, err := certify(keys)
	if err != nil {
		return err
	}
	return m.named(m.put(ctx, []file{{path: nodeDir + "/" + node.TLSFile + node.NextSuffix, mode: "644", data: certificate}}, &o))
}

// ShareMembership copies the files that record the membership to the replicas' machines, and restarts nothing.
func ShareMembership(ctx context.Context, c *node.Cluster, o Options) (err error) {
	all, err := machines(c, &o)
	if err != nil {
		return err
	}
	disconnect, err := connect(all)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	o.inTurn()
	return each(all, func(m *machine) (err error) {
		if m.Found, err = m.look(ctx); err != nil {
			return err
		}
		if m.sudo = m.Found.root != "yes"; m.Found.Cluster != fmt.Sprint(c.ID) {
			return errors.New("the replica is not installed")
		}
		var files []file
		for _, name := range c.Files() {
			if name == node.JoinedFile || name == node.EpochsFile {
				files = append(files, file{path: stateDir + "/" + name, from: c.Path(name)})
			}
		}
		return m.update(ctx, files, &o)
	})
}
