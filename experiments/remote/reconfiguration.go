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

// NextKeys makes a replica's machine generate its next private key, unless one is already pending. The replica switches
// to that key once the members agree on it. The callback certify returns the certificate for the new public keys, and
// NextKeys copies that certificate to the machine.
func NextKeys(ctx context.Context, c *node.Cluster, replica int, o Options, certify func(k node.Keys) ([]byte, error)) (err error) {
	all, err := replicaMachines(c, &o)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(m *machine) bool { return m.Replica != replica })
	if len(all) == 0 {
		return exit.Errorf(exit.Usage, "replica %d has no machine", replica)
	}
	disconnect, err := shareConnections(all)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	if err := checkMachines(ctx, all, o.Programs, func(*machine) []string { return nil }); err != nil {
		return err
	}
	m := all[0]
	out, err := m.run(ctx, keysScript, nil, node.NextSuffix)
	if err != nil {
		return m.wrapError(err)
	}
	keys, err := node.ParseKeys(out)
	if err != nil {
		return m.wrapError(err)
	}
	certificate, err := certify(keys)
	if err != nil {
		return err
	}
	return m.wrapError(m.upload(ctx, []file{{
		path: nodeDir + "/" + node.TLSFile + node.NextSuffix, mode: "644",
		data: certificate,
	}}, &o))
}

// ShareMembership copies the files that record the membership to the replicas' machines, and restarts nothing.
func ShareMembership(ctx context.Context, c *node.Cluster, o Options) (err error) {
	all, err := replicaMachines(c, &o)
	if err != nil {
		return err
	}
	disconnect, err := shareConnections(all)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	o.serializeProgressOutput()
	return forEachMachine(all, func(m *machine) (err error) {
		if m.Found, err = m.inspectServices(ctx); err != nil {
			return err
		}
		if m.needsSudo = m.Found.rootAccess != "yes"; m.Found.Cluster != fmt.Sprint(c.ID) {
			return errors.New("the replica is not installed")
		}
		var files []file
		for _, name := range c.Files() {
			if name == node.JoinedFile || name == node.EpochsFile {
				files = append(files, file{path: stateDir + "/" + name, sourcePath: c.Path(name)})
			}
		}
		return m.uploadChangedFiles(ctx, files, &o)
	})
}
