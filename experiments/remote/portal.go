// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"debug/buildinfo"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/deploy/systemd"
	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/portalfiles"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/frontend"
	"github.com/edgebft/edgebft/nettcp"
)

var (
	//go:embed script/portal-start.sh
	portalStartScript string
	//go:embed script/portal-files.sh
	portalFilesScript string
)

// Paths on a portal's machine. The flags file is outside the state directory, because systemd reads it as root.
const (
	portalStateDir  = "/var/lib/edgebft-portal"
	portalNodeDir   = portalStateDir + "/node"
	portalUnitFile  = "/etc/systemd/system/edgebft-portal.service"
	portalFlagsFile = "/etc/systemd/system/edgebft-portal.env"
	portalProgram   = "/usr/local/bin/edgebft-portal"
)

// Files in a portal's directory on the operator's machine.
const (
	destinationFile      = frontend.MachineFile // holds the portal's SSH destination
	localPortalFlagsFile = "portal.env"         // the flags of "edgebft portal serve"
	deployedSuffix       = ".deployed"          // suffix of the local copy of the most recently deployed flags file
)

// portalMachines returns the machines of all unrevoked portals that are either already deployed or named in the
// options.
func portalMachines(c *node.Cluster, o *Options) (all []*machine, err error) {
	if cluster.HasScenarioPortals(c) {
		return scenarioPortalMachines(c, o)
	}
	if len(o.Portals) > len(c.Portals) {
		return nil, exit.Errorf(exit.Usage, "%d hosts for %d portals; a marketplace gets more with edgebft cluster identity add", len(o.Portals), len(c.Portals))
	}
	for i, g := range portalIdentities(c) {
		at := deployedDestination(c, g.Name)
		if i < len(o.Portals) && o.Portals[i] != "" {
			if at, err = o.destinationWithUser(o.Portals[i]), c.CheckIdentity(g.First); err != nil {
				return nil, err
			}
		}
		if at == "" || g.Revoked {
			continue
		}
		if err := checkDestination(at); err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		if slices.ContainsFunc(all, func(m *machine) bool { return hostOf(m.Destination) == hostOf(at) }) {
			return nil, exit.Errorf(exit.Usage, "two portals would run at %s; each needs a machine of its own", at)
		}
		all = append(all, o.portalAt(c, &g, at))
	}
	return all, nil
}

func (o *Options) portalAt(c *node.Cluster, x *node.ClientIdentity, destination string) *machine {
	m := o.machineAt(destination)
	m.Portal, m.expectedPortalIdentity = x.Name, fmt.Sprint(c.ID, x.First)
	return m
}

// deployedDestination returns the SSH destination of a portal or HTTP gateway, or "" if it is not deployed.
func deployedDestination(c *node.Cluster, identity string) string {
	text, _ := os.ReadFile(filepath.Join(c.Path(identity), destinationFile))
	return strings.TrimSpace(string(text))
}

// destinationWithUser adds o.User to a host that does not specify a user. An invalid host is returned unchanged, so
// that later validation still rejects it.
func (o *Options) destinationWithUser(host string) string {
	if o.User == "" || checkDestination(host) != nil || strings.Contains(host, "@") {
		return host
	}
	if address, ok := strings.CutPrefix(host, "ssh://"); ok {
		return "ssh://" + o.User + "@" + address
	}
	return o.User + "@" + host
}

func hostOf(destination string) string {
	return strings.TrimPrefix(destination[strings.LastIndex(destination, "@")+1:], "ssh://")
}

func (o *Options) machineAt(destination string) *machine {
	return &machine{
		sshClient: sshClient{destination: destination, configFile: o.SSHConfig},
		Machine:   Machine{Replica: -1, Destination: destination},
	}
}

// DeployPortals installs or updates the portals of a marketplace as systemd services, one at a time.
func DeployPortals(ctx context.Context, c *node.Cluster, o Options) ([]Machine, error) {
	all, err := portalMachines(c, &o)
	if err != nil {
		return nil, err
	}
	return portalService.deployFrontends(ctx, c, &o, all, func(m *machine) []string { return m.portalProblems(c, &o) },
		func(m *machine) error { return m.installPortal(ctx, c, &o) })
}

func (m *machine) portalProblems(c *node.Cluster, o *Options) []string {
	m.memberAddresses = memberAddresses(c, "")
	list := m.Found.serviceProblems()
	if m.Found.portalIdentity != "" && m.Found.portalIdentity != m.expectedPortalIdentity {
		list = append(list, "the machine has another portal; use another machine, or edgebft cluster uninstall")
	}
	if old := deployedDestination(c, m.Portal); old != "" && hostOf(old) != hostOf(m.Destination) &&
		m.Found.portalIdentity != m.expectedPortalIdentity {
		list = append(list, fmt.Sprintf("the portal is installed on %s and must not run twice; uninstall it there, or delete %s if that machine is lost", old, filepath.Join(c.Path(m.Portal), destinationFile)))
	}
	if m.Found.portalIdentity == m.expectedPortalIdentity && !installedFlagsMatch(c.Path(m.Portal), localPortalFlagsFile,
		m.Found.portalFlagsHash) {
		list = append(list, fmt.Sprintf("its flags were not deployed from this directory; copy %s from the machine to %s", portalFlagsFile, filepath.Join(c.Path(m.Portal), localPortalFlagsFile)))
	}
	if err := checkIdentityKey(c, m.Portal, cluster.PortalGrants(c)); err != nil {
		list = append(list, err.Error())
	}
	var err error
	if m.localProgramPath, err = programFor(m.Found.Processor, portalPrograms(o.Programs)); err != nil {
		list = append(list, fmt.Sprintf("a portal needs the edgebft binary for %s; pass it with --program", m.Found.Processor))
	}
	return list
}

// installedFlagsMatch reports whether the service's flags file on the machine is absent, equals the local file, or
// equals the copy that was last deployed from here. If none of these holds, the local directory is stale. Deploying
// from a stale directory would revert the flags, which could turn TLS off. The parameter installed is the SHA-256 of
// the file on the machine.
func installedFlagsMatch(dir, file, installed string) bool {
	return installed == "" || slices.ContainsFunc([]string{file, file + deployedSuffix}, func(name string) bool {
		text, err := os.ReadFile(filepath.Join(dir, name))
		return err == nil && fmt.Sprintf("%x", sha256.Sum256(text)) == installed
	})
}

// checkIdentityKey returns an error if the local key of an identity is not among the grants, or its certificate has
// expired. This keeps a stale directory from installing a revoked key.
func checkIdentityKey(c *node.Cluster, name string, grants []node.Grant) error {
	n, err := node.LoadNode(filepath.Join(c.Path(name), node.NodeFile))
	if err != nil {
		return err
	}
	identity, err := n.Identity()
	if err != nil {
		return err
	}
	key := node.Key(nettcp.TLSKey(identity.Seed).Public().(ed25519.PublicKey))
	if !slices.ContainsFunc(grants, func(g node.Grant) bool { return g.TLS == key }) {
		return errors.New("this directory has an old key of the identity; use the current copy, or revoke the identity and add it again")
	}
	return checkExpiry(c, filepath.Join(c.Path(name), node.TLSFile))
}

// portalPrograms returns, for each daemon binary, the full edgebft binary in the same directory, for example
// edgebft-arm64 for edgebftd-arm64. Daemons without such a binary are left out.
func portalPrograms(programs []string) (list []string) {
	for _, p := range programs {
		p = filepath.Join(filepath.Dir(p), strings.Replace(filepath.Base(p), node.DaemonName, "edgebft", 1))
		if info, err := buildinfo.ReadFile(p); err == nil && filepath.Base(info.Path) != node.DaemonName {
			list = append(list, p)
		}
	}
	return list
}

func (m *machine) installPortal(ctx context.Context, c *node.Cluster, o *Options) error {
	own := c.Path(m.Portal)
	if m.Found.portalIdentity == "" && deployedDestination(c, m.Portal) != "" {
		o.Say("warning: %s: the machine has lost the portal; its broker key and device descriptions are restored "+
			"only if cluster backup has fetched them", m.label())
	}
	if err := m.recordPortalMachine(own); err != nil {
		return err
	}
	flags, err := os.ReadFile(filepath.Join(own, localPortalFlagsFile))
	if err != nil {
		return err
	}
	if note := portalReachabilityNote(string(flags)); note != "" && !cluster.HasScenarioPortals(c) {
		o.Say("%s: %s; to serve other machines, set --listen :PORT in %s and deploy again",
			m.label(), note, filepath.Join(own, localPortalFlagsFile))
	}
	var files []file
	for _, name := range c.Files() {
		files = append(files, file{
			path: portalStateDir + "/" + name, sourcePath: c.Path(name),
			isLarge: name == c.Restored.File,
		})
	}
	for _, name := range []string{node.NodeFile, node.TLSFile, node.SeedFile} {
		files = append(files, file{path: portalNodeDir + "/" + name, mode: "600", sourcePath: filepath.Join(own, name)})
	}
	files = append(files, file{path: portalFlagsFile, data: flags},
		file{path: portalUnitFile, data: systemd.PortalUnit}, file{path: portalProgram, mode: "755", sourcePath: m.localProgramPath})
	first, err := m.initialPortalFiles(ctx, own)
	if err == nil {
		err = m.uploadChangedFiles(ctx, slices.Concat(files, portalService.existingOptionalFiles(own), first), o)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(own, localPortalFlagsFile+deployedSuffix), flags, 0o644)
	}
	if err == nil && !cluster.HasScenarioPortals(c) {
		err = portalService.recordURL(ctx, m, own, flags)
	}
	if err != nil {
		return err
	}
	out, err := m.run(ctx, portalStartScript, nil)
	m.Started = strings.Contains(out, "started")
	return err
}

// recordPortalMachine records the portal's machine, and creates the portal's flags file if it is missing. The default
// flags expose nothing to the network.
func (m *machine) recordPortalMachine(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, localPortalFlagsFile)); errors.Is(err, fs.ErrNotExist) {
		flags := "--listen 127.0.0.1:8080 --mqtt 127.0.0.1:1883"
		if cluster.IsScenarioPortal(dir) { // such a portal's addresses are in the cluster's files
			flags = ""
		}
		if err := os.WriteFile(filepath.Join(dir, localPortalFlagsFile), []byte("# Flags of edgebft portal serve. Run cluster deploy after a change.\nFLAGS="+flags+"\n"), 0o644); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, destinationFile), []byte(m.Destination+"\n"), 0o644)
}

// initialPortalFiles returns the local state files that a portal needs for its first start on the machine.
func (m *machine) initialPortalFiles(ctx context.Context, dir string) (files []file, err error) {
	if installed, err := m.run(ctx, checksumsScript, nil, portalNodeDir+"/installed"); err != nil || strings.TrimSpace(installed) != "" {
		return nil, err
	}
	if nettcp.Lived(dir) {
		files = append(files, file{path: portalNodeDir + "/lives", sourcePath: filepath.Join(dir, "lives")})
	}
	archive, err := portalfiles.Pack(dir)
	if archive != nil {
		files = append(files, file{path: portalStateDir + "/restored.tar", mode: "600", data: archive})
	}
	return files, err
}

// FetchPortalFiles copies the device descriptions and broker keys of deployed portals into the cluster directory.
func FetchPortalFiles(ctx context.Context, c *node.Cluster, o Options) (err error) {
	// There is nothing to fetch for a test cluster's portals, because backups omit their files.
	if cluster.HasScenarioPortals(c) {
		return nil
	}
	all, err := portalMachines(c, &o)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return checkPortalsRanHere(c)
	}
	disconnect, err := shareConnections(all)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disconnect()) }()
	return forEachMachine(all, func(m *machine) error {
		found, err := m.inspectServices(ctx)
		if err != nil {
			return err
		}
		if m.needsSudo = found.rootAccess != "yes"; found.portalIdentity != m.expectedPortalIdentity {
			return errors.New("the portal is not installed there")
		}
		return m.fetchPortalFiles(ctx, c.Path(m.Portal))
	})
}

// checkPortalsRanHere returns an error if the cluster has portals, but none has run from this directory. The directory
// may then be a copy from before the portals' first start or deployment.
func checkPortalsRanHere(c *node.Cluster) error {
	for i := range c.Portals {
		if nettcp.Lived(c.Path(deploy.PortalName(i))) {
			return nil
		}
	}
	if len(c.Portals) == 0 {
		return nil
	}
	return errors.New("no portal has run from this directory or was deployed from it; if one runs elsewhere, name its host with cluster deploy --portals")
}

func (m *machine) fetchPortalFiles(ctx context.Context, dir string) error {
	archive, err := m.run(ctx, portalFilesScript, nil)
	if err != nil {
		return err
	}
	return portalfiles.Unpack(strings.NewReader(archive), dir)
}
