// SPDX-License-Identifier: Apache-2.0

package clusterclient

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/registry"
)

// Identity holds the files of a client identity and of its cluster. Use it for one connection at a time.
type Identity struct {
	// Dir is the directory of the identity.
	Dir string

	node    *cluster.Node
	cluster *cluster.Cluster
	grant   cluster.Grant
	logger  *slog.Logger
}

// LoadIdentity reads a client identity. path is a clients-N directory, or the node file in that directory. The second
// argument adds the caller's custom protocols, and may be nil.
func LoadIdentity(path string, own *registry.Own, logger *slog.Logger) (*Identity, error) {
	return loadIdentity(path, own, logger, func(c *cluster.Cluster) []cluster.Grant { return c.Clients })
}

// LoadOperator is like [LoadIdentity], but for an operator-N directory.
func LoadOperator(path string, own *registry.Own, logger *slog.Logger) (*Identity, error) {
	return loadIdentity(path, own, logger, func(c *cluster.Cluster) []cluster.Grant { return c.Operators })
}

func loadIdentity(
	path string, own *registry.Own, logger *slog.Logger, grants func(*cluster.Cluster) []cluster.Grant,
) (*Identity, error) {
	if err := own.Check(); err != nil {
		return nil, err
	}
	path, err := filepath.Abs(path) // files are read again later, perhaps from another working directory
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, cluster.NodeFile)
	}
	id := &Identity{Dir: filepath.Dir(path), logger: logger}
	if id.node, err = cluster.LoadNode(path); err != nil {
		return nil, fmt.Errorf("%w; an identity is a directory such as CLUSTER/clients-0, or its %s", err, cluster.NodeFile)
	}
	file := id.node.Cluster
	if !filepath.IsAbs(file) {
		file = filepath.Join(id.Dir, file)
	}
	names := cluster.Catalog(own.Registry(), own)
	names.Apps = nil // accept any application
	if id.cluster, err = cluster.LoadCluster(file, names); err != nil {
		if at, ok := errors.AsType[*strict.Error](err); ok && at.Path == "protocol" {
			err = fmt.Errorf("%w; for a protocol of another module, use that module's program or client.WithProtocols", err)
		}
		return nil, err
	}
	if err := id.cluster.ReadEpochs(filepath.Join(id.Dir, cluster.EpochsFile)); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(grants(id.cluster), func(g cluster.Grant) bool { return g.First == id.node.Node })
	if i < 0 {
		return nil, fmt.Errorf("%s is not a clients-N identity of this cluster, or %s is out of date; %s",
			id.Dir, id.cluster.Path(cluster.EpochsFile), id.creationHint())
	}
	id.grant = grants(id.cluster)[i]
	return id, nil
}

// Owner returns the cluster id and the identity's first client id. Request timestamps are meaningful only for this
// pair.
func (id *Identity) Owner() (clusterID, first int64) { return id.cluster.ID, id.grant.First }

func (id *Identity) creationHint() string {
	return fmt.Sprintf("to create an identity, run: edgebft cluster identity add %s clients-%d",
		id.cluster.Dir, len(id.cluster.Clients))
}

// InUse returns an error that wraps ErrIdentityInUse and explains how to create another identity.
func (id *Identity) InUse() error {
	return fmt.Errorf("%s: %w; %s", id.Dir, ErrIdentityInUse, id.creationHint())
}

// CertificateExpiry returns when the identity's certificate or its CA expires, or zero if the file cannot be read.
func (id *Identity) CertificateExpiry() time.Time {
	own, err := cluster.ReadCertificates(id.node.CertificateFile())
	if err != nil {
		return time.Time{}
	}
	authorities, _ := cluster.ReadCertificates(id.cluster.AuthorityFile())
	return cluster.Ends(own[0], cluster.Issuer(own[0], authorities))
}
