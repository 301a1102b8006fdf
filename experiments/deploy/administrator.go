// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols/auth"
)

// AdministratorFile holds the private key of a new cluster's administrator. This key controls the membership until
// other administrators are appointed.
const AdministratorFile = "administrator.key"

// OperatorName names the directory of the process that requests reconfigurations.
func OperatorName(i int) string { return fmt.Sprintf("operator-%d", i) }

// ReadSecret reads an administrator's private key.
func ReadSecret(path string) (secret node.Key, err error) {
	text, err := bounded.ReadFile(path, bounded.Small)
	if err != nil {
		return secret, exit.Wrap(exit.Usage, err)
	}
	// Do not return the parser's error, because its text would reveal the key.
	if secret.ParseScalar(strings.TrimSpace(strings.TrimPrefix(string(text), "\ufeff"))) != nil {
		return secret, exit.Errorf(exit.Usage, "%s is not a valid administrator private key: expected one line of 64 hexadecimal digits, in ASCII", path)
	}
	return secret, nil
}

// Administrator returns the public key for the private key in a file. If the file is missing, it is created with a new
// key.
func Administrator(path string) (key node.Key, made bool, err error) {
	secret, err := ReadSecret(path)
	if made = errors.Is(err, fs.ErrNotExist); made {
		if _, err = rand.Read(secret[:]); err == nil {
			err = wal.ReplaceFile(path, secret.String()+"\n")
		}
	}
	if err != nil {
		return key, false, err
	}
	return node.Key(auth.RealApp().Public(secret)), made, nil
}

// initAdministration sets the administrators and creates the operator identity of a reconfigurable cluster. A
// marketplace takes its administrators from its genesis file, so the person who creates the cluster files gains no
// control over the marketplace.
func initAdministration(a *nettcp.Authority, dir string, c *node.Cluster, o InitOptions) (err error) {
	switch {
	case o.Genesis == nil:
		key, _, err := Administrator(filepath.Join(dir, AdministratorFile))
		if err != nil {
			return err
		}
		c.Administrators, c.Approvals = []node.Key{key}, 1
	case o.Restored != nil && len(o.Restored.administrators) > 0:
		c.Administrators, c.Approvals = o.Restored.administrators, o.Restored.requiredApprovals
	default:
		c.Administrators, c.Approvals = administratorsOf(o.Genesis)
	}
	c.Operators, err = grantClientRanges(a, []string{filepath.Join(dir, OperatorName(0))}, node.FirstOperator, 1, o)
	return err
}

// checkReconfigurable returns an error if the protocol does not support reconfiguration.
func (c *Cluster) checkReconfigurable() error {
	if s := c.Resolved(); !node.Changing(s.Entry()) {
		return exit.Errorf(exit.Usage, "%s does not support reconfiguration; docs/concepts/protocols.md lists the protocols that do", s.Protocol)
	}
	return nil
}

// MayChange returns an error if the cluster cannot currently be reconfigured.
func (c *Cluster) MayChange() error {
	if err := c.checkReconfigurable(); err != nil {
		return err
	}
	if len(c.Operators) == 0 || len(c.Administrators) == 0 {
		return exit.Errorf(exit.Usage, "%[1]s was created by a release without reconfiguration and has no administrator; appoint one with: edgebft cluster member admin %[1]s", c.Dir)
	}
	return nil
}

// Appoint creates an administrator for a cluster that was created by an older release, which had no administrators. All
// processes must reread the cluster file before the first reconfiguration.
func (c *Cluster) Appoint(now time.Time) error {
	if len(c.Administrators) > 0 {
		return exit.Errorf(exit.Usage, "%[1]s already has an administrator; see: edgebft cluster admin list %[1]s", c.Dir)
	}
	if err := c.checkReconfigurable(); err != nil {
		return err
	}
	authority, err := c.loadAuthority()
	if err != nil {
		return err
	}
	if err := initAdministration(authority, c.Dir, c.Cluster,
		InitOptions{Genesis: c.Genesis(), Log: "info", Now: now, createdAt: time.Unix(0, c.Origin)}); err != nil {
		return err
	}
	added, err := yaml.Marshal(strict.Text(struct {
		Administrators []node.Key   `key:"administrators"`
		Approvals      int          `key:"approvals"`
		Operators      []node.Grant `key:"operators"`
	}{c.Administrators, c.Approvals, c.Operators}, nil))
	if err != nil {
		return err
	}
	path := c.Path(node.ClusterFile)
	old, err := bounded.ReadFile(path, bounded.Small)
	if err != nil {
		return err
	}
	return wal.ReplaceFile(path, string(old)+"\n"+string(added)) // appending preserves manual edits
}
