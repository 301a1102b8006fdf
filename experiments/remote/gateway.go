// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/deploy/systemd"
	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cluster"
)

//go:embed script/gateway-start.sh
var gatewayStartScript string

// Service name and paths on an HTTP gateway's machine.
const (
	gatewayUnit      = "edgebft-gateway"
	gatewayStateDir  = "/var/lib/" + gatewayUnit
	gatewayNodeDir   = gatewayStateDir + "/node"
	gatewayUnitFile  = "/etc/systemd/system/" + gatewayUnit + ".service"
	gatewayFlagsFile = "/etc/systemd/system/" + gatewayUnit + ".env"
	gatewayProgram   = "/usr/local/bin/" + gatewayUnit
)

// localGatewayFlagsFile is the file with a gateway's flags, in the identity's directory on the operator's machine. Its
// initial content makes the gateway listen only on the loopback interface.
const (
	localGatewayFlagsFile = "gateway.env"
	initialGatewayFlags   = "# Flags of edgebft gateway. Run cluster deploy after a change.\nFLAGS=--listen 127.0.0.1:8470\n"
)

// DeployGateways installs or updates HTTP gateways as systemd services, one at a time.
func DeployGateways(ctx context.Context, c *node.Cluster, o Options) ([]Machine, error) {
	all, err := gatewayMachines(c, &o)
	if err != nil {
		return nil, err
	}
	return gatewayService.deployFrontends(ctx, c, &o, all, func(m *machine) []string { return m.gatewayProblems(c, &o) },
		func(m *machine) error { return m.installGateway(ctx, c, &o) })
}

// gatewayMachines returns the machines of all unrevoked gateways that are either already deployed or named in the
// options.
func gatewayMachines(c *node.Cluster, o *Options) (all []*machine, err error) {
	unknown := maps.Clone(o.Gateways)
	for i, g := range c.Clients {
		name := deploy.ClientsName(i)
		at, revoked := deployedDestination(c, name), c.CheckIdentity(g.First)
		host, named := o.Gateways[name]
		delete(unknown, name)
		switch {
		case named && revoked != nil:
			return nil, revoked
		case named && host == "":
			return nil, exit.Errorf(exit.Usage, "--gateways: the host of %s is empty", name)
		case named:
			at = o.destinationWithUser(host)
		case at == "" || revoked != nil:
			continue
		}
		if err := checkDestination(at); err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		if slices.ContainsFunc(all, func(m *machine) bool { return hostOf(m.Destination) == hostOf(at) }) {
			return nil, exit.Errorf(exit.Usage, "two gateways would run at %s; each needs a machine of its own", at)
		}
		m := o.machineAt(at)
		m.Gateway = name
		all = append(all, m)
	}
	if names := slices.Sorted(maps.Keys(unknown)); len(names) > 0 {
		return nil, exit.Errorf(exit.Usage, "--gateways: %q is not a clients-N identity of this cluster; to create one, "+
			"run: edgebft cluster identity add %s %s", names[0], c.Dir, deploy.ClientsName(len(c.Clients)))
	}
	return all, nil
}

// gatewayIdentity returns the value that Found.gatewayIdentity has on a machine where the named identity's gateway is
// installed.
func gatewayIdentity(c *node.Cluster, name string) string { return fmt.Sprintf("%d %s", c.ID, name) }

// installedGateway returns the identity of the installed gateway if it belongs to the cluster.
func (f *Found) installedGateway(c *node.Cluster) *node.ClientIdentity {
	for _, x := range c.Identities() {
		if f.gatewayIdentity == gatewayIdentity(c, x.Name) {
			return &x
		}
	}
	return nil
}

func (m *machine) gatewayProblems(c *node.Cluster, o *Options) []string {
	m.memberAddresses = memberAddresses(c, "")
	list, own := m.Found.serviceProblems(), c.Path(m.Gateway)
	installed := m.Found.gatewayIdentity == gatewayIdentity(c, m.Gateway)
	if m.Found.gatewayIdentity != "" && !installed {
		list = append(list, "the machine has another gateway; use another machine, or edgebft cluster uninstall")
	}
	if old := deployedDestination(c, m.Gateway); old != "" && hostOf(old) != hostOf(m.Destination) && !installed {
		list = append(list, fmt.Sprintf("the gateway is installed on %s and must not run twice; uninstall it there, "+
			"or delete %s if that machine is lost", old, filepath.Join(own, destinationFile)))
	}
	if installed && !installedFlagsMatch(own, localGatewayFlagsFile, m.Found.gatewayFlagsHash) {
		list = append(list, fmt.Sprintf("its flags were not deployed from this directory; copy %s from the machine to %s",
			gatewayFlagsFile, filepath.Join(own, localGatewayFlagsFile)))
	}
	if err := checkIdentityKey(c, m.Gateway, c.Clients); err != nil {
		list = append(list, err.Error())
	}
	var err error
	if m.localProgramPath, err = programFor(m.Found.Processor, portalPrograms(o.Programs)); err != nil {
		list = append(list, fmt.Sprintf("a gateway needs the edgebft binary for %s; pass it with --program",
			m.Found.Processor))
	}
	return list
}

func (m *machine) installGateway(ctx context.Context, c *node.Cluster, o *Options) error {
	own := c.Path(m.Gateway)
	if m.Found.gatewayIdentity == "" && deployedDestination(c, m.Gateway) != "" {
		o.Say("warning: %s: the machine has lost the gateway's idempotency keys; a retry of an earlier unsigned "+
			"request executes again", m.label())
	}
	keyStore, flagsPath := filepath.Join(own, cluster.KeyStoreFile), filepath.Join(own, localGatewayFlagsFile)
	if _, err := os.Stat(keyStore); err == nil {
		lock, err := disk.Lock(keyStore)
		if err != nil {
			return fmt.Errorf("%w; stop the gateway that runs on this machine", err)
		}
		defer lock.Close()
	}
	flags, err := os.ReadFile(flagsPath)
	if errors.Is(err, fs.ErrNotExist) {
		flags = []byte(initialGatewayFlags)
		err = os.WriteFile(flagsPath, flags, 0o644)
	}
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(own, destinationFile), []byte(m.Destination+"\n"), 0o644); err != nil {
		return err
	}
	installed, err := m.run(ctx, checksumsScript, nil, gatewayNodeDir+"/installed")
	if err != nil {
		return err
	}
	first := strings.TrimSpace(installed) == ""
	if err := m.uploadChangedFiles(ctx, m.gatewayFiles(c, flags, first), o); err != nil {
		return err
	}
	if first { // the local key store is now stale, and must not be installed again
		if err := os.Rename(keyStore, keyStore+deployedSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := os.WriteFile(flagsPath+deployedSuffix, flags, 0o644); err != nil {
		return err
	}
	if err := gatewayService.recordURL(ctx, m, own, flags); err != nil {
		return err
	}
	out, err := m.run(ctx, gatewayStartScript, nil)
	m.Started = strings.Contains(out, "started")
	return err
}

// gatewayFiles returns the files of a gateway's machine. Before the gateway's first start, the files include the state
// of the gateway's identity, taken from the local cluster directory.
func (m *machine) gatewayFiles(c *node.Cluster, flags []byte, first bool) []file {
	files := []file{{path: gatewayStateDir + "/identity", data: []byte(gatewayIdentity(c, m.Gateway) + "\n")}}
	for _, name := range c.Files() {
		if name != c.Restored.File { // a gateway does not need the state file of a restored cluster
			files = append(files, file{path: gatewayStateDir + "/" + name, sourcePath: c.Path(name)})
		}
	}
	files = append(files, gatewayService.existingOptionalFiles(c.Path(m.Gateway))...)
	names := []string{node.NodeFile, node.TLSFile, node.SeedFile, cluster.PredecessorFile}
	if first {
		names = append(names, "lives", cluster.KeyStoreFile)
	}
	for _, name := range names {
		from := filepath.Join(c.Path(m.Gateway), name)
		if _, err := os.Lstat(from); !errors.Is(err, fs.ErrNotExist) {
			files = append(files, file{path: gatewayNodeDir + "/" + name, mode: "600", sourcePath: from, isLarge: true})
		}
	}
	return append(files, file{path: gatewayFlagsFile, data: flags}, file{path: gatewayUnitFile, data: systemd.GatewayUnit},
		file{path: gatewayProgram, mode: "755", sourcePath: m.localProgramPath, isLarge: true})
}
