// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
)

// Files in a replica's data directory: its incarnation counter, and the record of the data's cluster and genesis.
const (
	incarnationFile = nodeDir + "/" + node.DataDir + "/lives"
	dataOwnerFile   = nodeDir + "/" + node.DataDir + "/identity"
)

// replicaCheck validates the new files against the replicas' machines. It changes nothing.
type replicaCheck struct {
	*rollout
	genesisDigest func() (string, error) // genesis digest of the new files, in hexadecimal
}

func newReplicaCheck(r *rollout) *replicaCheck {
	return &replicaCheck{r, sync.OnceValues(func() (string, error) {
		x, err := node.NewSystem(r.c, r.c.Resolved())
		if err != nil {
			return "", err
		}
		digest := cluster.StorageGenesis(x)
		return fmt.Sprintf("%x", digest[:]), nil
	})}
}

func (k *replicaCheck) problems(ctx context.Context, m *machine) []string {
	c, f := k.c, m.Found
	if m.isJoining {
		m.memberAddresses = memberAddresses(c, m.address)
	}
	for _, warning := range f.warnings(c.MAC) {
		k.o.Say("warning: %s: %s", m.label(), warning)
	}
	id, replica := strconv.FormatInt(c.ID, 10), strconv.Itoa(m.Replica)
	if f.OS != "Linux" || f.rootProblem() != nil || f.hasOrphanedFiles || f.Cluster != "" && f.Cluster != id {
		return f.replicaInstallProblems(id, replica)
	}
	_, remoteSums, err := m.findChangedFiles(ctx, []file{
		{path: privateKeyFile + node.NextSuffix},
		{path: incarnationFile},
	})
	if err != nil {
		return []string{err.Error()}
	}
	m.hasRun = remoteSums[incarnationFile] != ""
	vacant := len(remoteSums) == 0 && !f.Data // if so, any leftovers are from an incomplete installation
	list := f.serviceProblems()
	switch old, err := strconv.Atoi(f.Node); {
	case k.o.Installed && !f.Data && !m.isJoining:
		return append(list, "the replica is not installed on this machine; check the address")
	case vacant || f.Cluster == "" || f.Node == replica:
	case m.isJoining && err == nil && slices.Contains(c.Present(), old):
		return append(list, fmt.Sprintf("the machine still has the key or data of replica %d; to restart that replica, "+
			"run edgebft cluster deploy %s. To discard them, first run edgebft cluster uninstall %[2]s --force --hosts %s",
			old, c.Dir, m.Destination))
	default:
		return f.replicaInstallProblems(id, replica)
	}
	if stale := append(f.keyProblem(c.Replicas[m.Replica].TLS, m.isJoining),
		f.staleDirectoryProblem(c)...); len(stale) > 0 {
		return append(list, stale...)
	}
	m.ready = f.CaughtUp || f.alive && m.pollHealth(ctx, node.CanServe, 0) == nil
	return append(list, k.fileProblems(ctx, m)...)
}

func (k *replicaCheck) fileProblems(ctx context.Context, m *machine) []string {
	c, f := k.c, m.Found
	m.localProgramPath, _ = programFor(f.Processor, k.o.Programs) // checkMachines reports the error
	list := nodeFileProblems(c, deploy.ReplicaName(m.Replica), int64(m.Replica))
	if list == nil {
		list = m.programProblems(ctx, c, k.o)
	}
	if generates, _ := hasPlaceholderKeys(c, k.o); generates && !f.Data { // nodeFileProblems reports the error
		return list
	}
	files, err := m.replicaFiles(c)
	if err != nil {
		return append(list, err.Error())
	}
	// Skip the slow hashing of the binary. A changed binary matters here only if the quorum cannot spare a replica for a
	// restart.
	if !k.lacksSpareReplica() {
		files = slices.DeleteFunc(files, func(f file) bool { return f.path == programFile })
	}
	files, remoteSums, err := m.findChangedFiles(ctx, files)
	if err != nil {
		return append(list, err.Error())
	}
	if err := m.checkCredentials(c, files, remoteSums, k.o); err != nil {
		list = append(list, err.Error())
	} else if remoteSums[privateKeyFile] == "" && !f.Data && !m.isJoining && !hasFirstStartMarker(c, m.Replica) {
		k.o.Say("warning: %s: the machine is blank. The replica gets its key from %s, and counts as a fault until it has "+
			"recovered from its peers. To revoke that key instead, run: %s", m.label(), c.Dir, m.memberReplaceCommand(c, k.o))
	}
	if f.Active && !f.Due && !slices.ContainsFunc(files, func(f file) bool { return needsRestart(f.path) }) {
		return list
	}
	if m.ready && k.lacksSpareReplica() {
		list = append(list, errNoSpareReplica.Error())
	}
	return slices.Concat(list, k.genesisProblems(ctx, m), k.settingProblems(ctx, m))
}

// nodeFileProblems checks the node file in a subdirectory of the cluster.
func nodeFileProblems(c *node.Cluster, name string, id int64) []string {
	path := c.Path(name + "/" + node.NodeFile)
	if n, err := node.LoadNode(path); err != nil {
		return []string{err.Error()}
	} else if n.Node != id {
		return []string{fmt.Sprintf("%s describes node %d; set node: %d", path, n.Node, id)}
	}
	return nil
}

// checkCredentials returns an error unless the replica will have its key and a valid certificate. The parameters files
// and remoteSums are the results of findChangedFiles.
func (m *machine) checkCredentials(c *node.Cluster, files []file, remoteSums map[string]string, o *Options) error {
	switch secret := slices.IndexFunc(files, func(f file) bool { return f.path == privateKeyFile }); {
	case remoteSums[privateKeyFile] != "" && secret >= 0:
		return fmt.Errorf("the machine's private key (%s) differs from %s; deployment does not change keys, so restore "+
			"the correct file", privateKeyFile, files[secret].sourcePath)
	case remoteSums[privateKeyFile] == "" && secret < 0 && hasFirstStartMarker(c, m.Replica):
		return fmt.Errorf("the private key of replica %d is missing; copy it with mode 600 to %s, or to %s on the machine",
			m.Replica, c.Path(deploy.ReplicaName(m.Replica)+"/"+node.SeedFile), privateKeyFile)
	case remoteSums[privateKeyFile] == "" && secret < 0 && m.Found.Data:
		return fmt.Errorf("the private key of replica %d is missing and has no local copy; restore it to %s on the "+
			"machine, or uninstall this host and run: %s", m.Replica, privateKeyFile, m.memberReplaceCommand(c, o))
	case remoteSums[privateKeyFile] == "" && secret < 0:
		return fmt.Errorf("the machine is blank: the private key of replica %d is missing and has no local copy. "+
			"If the machine has a new disk, run: %s", m.Replica, m.memberReplaceCommand(c, o))
	}
	if i := slices.IndexFunc(files, func(f file) bool { return f.path == nodeDir+"/"+node.TLSFile }); i >= 0 {
		return checkExpiry(c, files[i].sourcePath)
	}
	return nil
}

func checkExpiry(c *node.Cluster, certificate string) error {
	x, err := node.ReadCertificates(certificate)
	if err == nil && x[0].NotAfter.Before(time.Now()) {
		return fmt.Errorf("%s has expired and was not installed; today is %s by this machine's clock; if that is right, "+
			"run: edgebft cluster cert renew %s", certificate, time.Now().UTC().Format(time.DateOnly), c.Dir)
	}
	return err
}

// readFile returns the text of a file on the machine, or "" if the file does not exist.
func (m *machine) readFile(ctx context.Context, path string) (string, error) {
	return m.run(ctx, `[ ! -f "$1" ] || cat "$1"`, nil, path)
}

// genesisProblems returns a problem if the new files would make the replica reject its stored data.
func (k *replicaCheck) genesisProblems(ctx context.Context, m *machine) []string {
	if !m.hasRun {
		return nil
	}
	owner, err := m.readFile(ctx, dataOwnerFile)
	if err != nil {
		return []string{err.Error()}
	}
	_, stored, _ := strings.Cut(owner, "\ngenesis ")
	if stored, _, _ = strings.Cut(stored, "\n"); strings.Trim(stored, "0") == "" {
		return nil
	}
	if genesis, err := k.genesisDigest(); err != nil {
		return []string{err.Error()}
	} else if genesis == stored {
		return nil
	}
	return []string{fmt.Sprintf("the replica would reject its data, because options.edge, the workload, the genesis or a "+
		"fixed key of %s was edited; revert the edit in %s (the machine's copies are in %s). To change options.edge, use "+
		"edgebft cluster upgrade --set", node.ClusterFile, k.c.Dir, stateDir)}
}

// settingProblems reports edits to the cluster's files that would make a restarted replica incompatible with the
// running replicas.
func (k *replicaCheck) settingProblems(ctx context.Context, m *machine) (list []string) {
	// Skip the comparison unless the replica is serving with its installed files. Otherwise those files may themselves be
	// wrong.
	if !m.ready || m.Found.Due {
		return nil
	}
	c, s := k.c, k.c.Resolved()
	for name, settings := range map[string]map[string]any{
		node.ClusterFile: {"mac": c.MAC, "signatures": c.Signatures, "origin": c.Origin},
		c.Scenario:       {"protocol": s.Protocol, "n": s.N, "f": s.F},
	} {
		var installed map[string]yaml.Node
		text, err := m.readFile(ctx, stateDir+"/"+name)
		if err != nil {
			return []string{err.Error()}
		}
		_ = yaml.Unmarshal([]byte(text), &installed) // a corrupt file is simply replaced
		for key, value := range settings {
			if old := installed[key].Value; old != "" && old != fmt.Sprint(value) {
				list = append(list, fmt.Sprintf("%s is %v in %s, but %s on the running replica; revert that edit",
					key, value, c.Path(name), old))
			}
		}
	}
	slices.Sort(list)
	return list
}
