// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// planCluster checks the protocol before any file is written. It returns the options that start the demo's cluster,
// and the number of validators if a genesis must be created.
func planCluster(
	catalog *scenario.Catalog, dir, protocol string,
) (o lab.ClusterOptions, validators int, err error) {
	o = lab.ClusterOptions{Dir: filepath.Join(dir, "cluster"), Fsync: "always", Log: "info", Wait: 30 * time.Second, Portals: 1}
	validators = 4
	if protocol == "xpaxos" {
		validators = 3
	}
	trial, _, err := founders.Trial(validators)
	if err != nil {
		return o, 0, err
	}
	set := []string{"protocol=" + cmp.Or(protocol, "pbft")}
	if _, err := catalog.Registry.Lookup(cmp.Or(protocol, "pbft")); err != nil {
		return o, 0, command.UsageError{Err: fmt.Errorf("--protocol: %w", err)}
	}
	s, err := deploy.FoundedScenario(catalog, trial, set)
	if err == nil && !s.Certifies() {
		err = fmt.Errorf("%s does not certify blocks; use pbft or rbft", s.Protocol)
	}
	if err != nil {
		return o, 0, command.UsageError{Err: fmt.Errorf("--protocol: %w", err)}
	}
	if _, err := os.Stat(filepath.Join(o.Dir, node.ClusterFile)); errors.Is(err, fs.ErrNotExist) {
		o.Genesis, o.Keys, o.Set = filepath.Join(dir, founding.Name), filepath.Join(dir, "keys"), set
		if _, err := os.Stat(o.Genesis); err == nil {
			validators = 0
		}
		return o, validators, nil
	}
	// An error from Open is ignored here, because ClusterUp reports it later.
	if c, err := deploy.Open(o.Dir, catalog); err == nil && protocol != "" && c.Resolved().Protocol != s.Protocol {
		return o, 0, command.UsageError{Err: fmt.Errorf("the demo in %s runs %s; omit --protocol to resume it, or use another directory: "+
			"edgebft portal demo %s-%[4]s --protocol %[4]s", dir, c.Resolved().Protocol, filepath.Clean(dir), protocol)}
	}
	return o, 0, nil
}

// validatorControl stops and restarts validators for the operator's page, one request at a time.
type validatorControl struct {
	dir     string
	catalog *scenario.Catalog
	mu      sync.Mutex
}

func (v *validatorControl) setRunning(ctx context.Context, id int, running bool) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	c, err := deploy.Open(v.dir, v.catalog)
	if err != nil {
		return err
	}
	list, err := c.Status(ctx)
	if err = cmp.Or(err, ctx.Err()); err != nil { // start nothing while the demo shuts down
		return err
	}
	i := slices.IndexFunc(list, func(s deploy.Status) bool { return s.Replica == id })
	switch {
	case i < 0:
		return exit.Errorf(exit.Usage, "the cluster has no validator %d", id)
	case running:
		daemon, err := deploy.DaemonOf(v.catalog)
		if err == nil {
			err = c.Fault(deploy.Start, id, daemon)
		}
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return c.Begun(ctx, id)
	case list[i].State == "down":
		return nil
	}
	_, f := c.Size()
	if err := checkValidatorMayStop(list, id, f); err != nil {
		return err
	}
	return c.Fault(deploy.Kill, id, "")
}

// checkValidatorMayStop returns an error if stopping a validator would leave more than f validators unavailable.
func checkValidatorMayStop(list []deploy.Status, id, f int) error {
	unavailable := 1
	for _, s := range list {
		if s.Replica != id && (s.State != "up" || s.Said.Unready || s.Said.Learns) {
			unavailable++
		}
	}
	if unavailable > f {
		return exit.Errorf(exit.Usage, "stopping validator %d would leave %d unavailable, and the cluster tolerates %d; "+
			"restart the others and wait until they are ready", id, unavailable, f)
	}
	return nil
}
