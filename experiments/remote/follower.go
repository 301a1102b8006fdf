// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	_ "embed"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/deploy/systemd"
	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/nettcp"
)

//go:embed script/follower-start.sh
var followerStartScript string

// Service name and paths on a follower's machine. The follower has its own binary, because a replica may share the
// machine.
const (
	followerUnit      = "edgebft-follower"
	followerStateDir  = "/var/lib/" + followerUnit
	followerNodeDir   = followerStateDir + "/node"
	followerUnitFile  = "/etc/systemd/system/" + followerUnit + ".service"
	followerProgram   = "/usr/local/lib/" + followerUnit + "/" + node.DaemonName
	leafFile          = followerStateDir + "/follower" + followerdir.LeafExt
	leafListenAddress = "127.0.0.1:7101"
	leafArgs          = "--join " + leafFile
	relayArgs         = "--config " + followerNodeDir + "/" + node.NodeFile
)

// maxParallelLeafLogins bounds the SSH connections to leaves.
const maxParallelLeafLogins = 8

// DeployFollowers installs or updates the named followers as systemd services. Without names, it deploys all remote
// relays and all leaves that have a host. Relays restart one at a time. A machine that fails its checks is skipped and
// reported, whereas a relay that does not come up aborts the deployment. An offline leaf is an error only if it is
// listed in names.
func DeployFollowers(ctx context.Context, c *node.Cluster, o Options, names ...string) ([]Machine, error) {
	followers, err := followerdir.All(c)
	if app := c.Resolved().Spec().Own; app != nil {
		err = cmp.Or(err, rejectStockBinaries(o.Programs, app.Name))
	}
	if err != nil {
		return nil, err
	}
	followers = slices.DeleteFunc(followers, func(f followerdir.Follower) bool {
		return f.Host == "" || !f.Valid() || len(names) > 0 && !slices.Contains(names, f.Name) ||
			o.shouldSkip(ctx, c, f.Name, f.Host)
	})
	o.serializeProgressOutput()
	list, errs := make([]Machine, len(followers)), make([]error, len(followers))
	owners := make(map[string]string)
	var leaves errgroup.Group
	leaves.SetLimit(maxParallelLeafLogins)
	for i, f := range followers {
		if other := owners[hostOf(f.Host)]; other != "" {
			errs[i] = fmt.Errorf("%s and %s would both run on %s; each needs a machine of its own", other, f.Name, f.Host)
			continue
		}
		owners[hostOf(f.Host)] = f.Name
		if f.Relay == nil {
			leaves.Go(func() error {
				list[i], errs[i] = deployFollower(ctx, c, &f, &o)
				if errs[i] != nil && len(names) == 0 && offlinePattern.MatchString(errs[i].Error()) {
					list[i].Offline, errs[i] = true, nil
				}
				return nil
			})
		} else if list[i], errs[i] = deployFollower(ctx, c, &f, &o); errs[i] != nil && len(list[i].Problems) == 0 {
			break
		}
	}
	_ = leaves.Wait() // the errors are in errs
	list = slices.DeleteFunc(list, func(m Machine) bool { return m.Follower == "" })
	if err := errors.Join(errs...); err != nil {
		return list, withResumeAdvice(ctx, fmt.Errorf("these followers failed (--exclude NAME skips a lost one, "+
			"and cluster follower remove revokes it):\n%w", err))
	}
	return list, nil
}

func deployFollower(ctx context.Context, c *node.Cluster, f *followerdir.Follower, o *Options) (Machine, error) {
	m := o.machineAt(o.destinationWithUser(f.Host))
	m.Follower = f.Name
	if err := checkDestination(m.Destination); err != nil {
		return m.Machine, m.wrapError(err)
	}
	all := []*machine{m}
	disconnect, err := shareConnections(all)
	if err != nil {
		return m.Machine, err
	}
	err = checkMachines(ctx, all, o.Programs, func(m *machine) []string {
		list := m.followerProblems(c, f, o)
		return append(list, m.programProblems(ctx, c, o)...)
	})
	if len(m.Problems) > 0 {
		err = errors.New(strings.Join(m.Problems, "; "))
	} else if err == nil && !o.Look {
		err = m.installFollower(ctx, c, f, o)
	}
	return m.Machine, m.wrapError(errors.Join(err, disconnect()))
}

// followerIdentity returns the value that Found.followerIdentity has on a machine where f is installed.
func followerIdentity(c *node.Cluster, f *followerdir.Follower) string {
	if f.Relay != nil {
		return fmt.Sprintf("%d %s %x", c.ID, f.Name, f.Relay.TLS[:])
	}
	return fmt.Sprintf("%d %s %x", c.ID, f.Name, f.Certificate.PublicKey)
}

// installedFollower returns the entry of the given list that is installed on the machine. It returns nil if there is
// none, or if that follower is revoked.
func (f *Found) installedFollower(c *node.Cluster, all []followerdir.Follower) *followerdir.Follower {
	for i := range all {
		if all[i].Valid() && f.followerIdentity == followerIdentity(c, &all[i]) {
			return &all[i]
		}
	}
	return nil
}

func (m *machine) followerProblems(c *node.Cluster, f *followerdir.Follower, o *Options) []string {
	list := m.followerHostProblems(c, o)
	if f.Relay != nil {
		seed, err := deploy.ReadSecret(filepath.Join(c.Path(f.Name), node.SeedFile))
		if err != nil || !ed25519.PublicKey(f.Relay.TLS[:]).Equal(nettcp.TLSKey(seed).Public()) {
			list = append(list, "this directory lacks the relay's current key; use the copy that enrolled the relay")
		}
		list = append(list, nodeFileProblems(c, f.Name, int64(f.ID))...)
		if err := checkExpiry(c, c.Path(f.Name+"/"+node.TLSFile)); err != nil {
			list = append(list, err.Error())
		}
	}
	return list
}

// followerHostProblems lists the problems that do not depend on the follower's key.
func (m *machine) followerHostProblems(c *node.Cluster, o *Options) []string {
	// Clear the fields Due and Active, because they describe the machine's replica and not the service that is being
	// deployed.
	m.Found.Due, m.Found.Active = false, false
	found := *m.Found
	if strings.HasPrefix(m.Follower, followerdir.LeafPrefix) {
		found.Ahead = 0 // a leaf needs no clock
	}
	list := found.serviceProblems()
	if found.followerIdentity != "" && !strings.HasPrefix(found.followerIdentity,
		fmt.Sprintf("%d %s ", c.ID, m.Follower)) {
		list = append(list, "the machine has another follower; use another machine, or cluster uninstall --followers-only")
	}
	var err error
	if m.localProgramPath, err = programFor(found.Processor, o.Programs); err != nil {
		list = append(list, err.Error())
	}
	return list
}

func (m *machine) installFollower(ctx context.Context, c *node.Cluster, f *followerdir.Follower, o *Options) error {
	if err := followerdir.SetPending(c, f.Name, false); err != nil {
		return err
	}
	files := append(followerFiles(c, f), file{path: followerProgram, mode: "755", sourcePath: m.localProgramPath, isLarge: true})
	if err := m.uploadChangedFiles(ctx, files, o); err != nil {
		return err
	}
	out, err := m.run(ctx, followerStartScript, nil)
	if err != nil {
		return err
	}
	if m.Started = strings.Contains(out, "started"); m.Started {
		o.Say("%s: waiting until it is %s", m.label(), node.CanServe)
	} else if len(m.Changed) > 0 {
		// Ignore errors, because the daemon also reloads its certificates by itself within a minute.
		_, _ = m.run(ctx, "systemctl reload "+followerUnit, nil)
	}
	args := relayArgs
	if f.Relay == nil {
		args = leafArgs
	}
	seconds := strconv.Itoa(int(max(o.Wait/time.Second, 1)))
	_, err = m.run(ctx, waitScript, nil, node.CanServe, seconds, followerUnit, followerProgram+" "+args)
	return err
}

// followerFiles returns the files of a follower's machine, except for the binary.
func followerFiles(c *node.Cluster, f *followerdir.Follower) []file {
	files := []file{{path: followerStateDir + "/identity", data: []byte(followerIdentity(c, f) + "\n")}}
	if f.Relay == nil {
		unit := bytes.Replace(systemd.FollowerUnit, []byte(relayArgs), []byte(leafArgs+" --listen "+leafListenAddress), 1)
		return append(files, file{
			path: leafFile, mode: "600",
			sourcePath: followerdir.Path(c, f.Name, followerdir.LeafExt),
		},
			file{path: followerUnitFile, data: unit})
	}
	for _, name := range c.Files() {
		files = append(files, file{
			path: followerStateDir + "/" + name, sourcePath: c.Path(name),
			isLarge: name == c.Restored.File,
		})
	}
	for _, name := range []string{node.NodeFile, node.TLSFile, node.SeedFile} {
		files = append(files, file{
			path: followerNodeDir + "/" + name, mode: "600",
			sourcePath: c.Path(f.Name + "/" + name),
		})
	}
	return append(files, file{path: followerUnitFile, data: systemd.FollowerUnit})
}
