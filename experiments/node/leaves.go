// SPDX-License-Identifier: Apache-2.0

package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/server/followhost"
	"github.com/edgebft/edgebft/protocols"
)

// leafClusterDir holds the cluster's public files, within a leaf's directory.
const leafClusterDir = "cluster"

// joinFlags are the daemon's flags for leaves.
type joinFlags struct {
	leafFiles                                  []string
	dataDirectory, listenAddress, logLevelName string
}

// leaf is a leaf file and the directory into which it is unpacked.
type leaf struct {
	*enrol.LeafFile
	path, dir string
}

func (l *leaf) nodeFile() string { return filepath.Join(l.dir, NodeFile) }

func (j *joinFlags) check() error {
	if len(j.leafFiles) == 0 && j.dataDirectory+j.listenAddress+j.logLevelName != "" {
		return errors.New("--data, --listen and --log need --join; with --config, set data, metrics and log in that file")
	}
	_, port, _ := net.SplitHostPort(j.listenAddress)
	if number, err := strconv.ParseUint(port, 10, 16); j.listenAddress != "" && (err != nil || number == 0) {
		return fmt.Errorf("--listen %q is not a valid address; write host:port, such as 127.0.0.1:8480", j.listenAddress)
	}
	if j.listenAddress != "" && len(j.leafFiles) > 1 {
		return fmt.Errorf("--listen serves one leaf, but %d leaf files are given; start a process for each", len(j.leafFiles))
	}
	switch j.logLevelName {
	case "", "debug", "info", "warn", "error":
		return nil
	}
	return fmt.Errorf("--log %q is not a valid level; use debug, info, warn or error", j.logLevelName)
}

// read checks the flags and reads all leaf files.
func (j *joinFlags) read() (leaves []leaf, err error) {
	if err := j.check(); err != nil {
		return nil, err
	}
	for _, path := range j.leafFiles {
		file, err := readLeaf(path)
		if err != nil {
			return nil, fmt.Errorf("--join %s: %w", path, err)
		}
		l := leaf{file, path, filepath.Join(cmp.Or(j.dataDirectory, filepath.Dir(path)), file.Name)}
		for _, other := range leaves {
			if other.ID == l.ID || other.dir == l.dir {
				return nil, fmt.Errorf("%s and %s both describe %s; give each leaf once", other.path, path, l.Name)
			}
		}
		leaves = append(leaves, l)
	}
	return leaves, nil
}

func readLeaf(path string) (*enrol.LeafFile, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, enrol.MaxLeafFile+1))
	if err != nil {
		return nil, err
	}
	return enrol.DecodeLeaf(data)
}

// unpack locks the leaf's directory and makes it an ordinary node directory. It overwrites the files from an earlier
// unpacking, so a restart is enough to apply a renewed leaf file.
func (j *joinFlags) unpack(l *leaf, open *closers) error {
	if err := os.MkdirAll(filepath.Join(l.dir, leafClusterDir), 0o700); err != nil {
		return fmt.Errorf("cannot create the directory of %s: %w; choose another with --data", l.Name, err)
	}
	lock, err := disk.Lock(filepath.Join(l.dir, "join.lock"))
	if errors.Is(err, disk.ErrLocked) {
		return fmt.Errorf("%s is already running in %s; stop that process first", l.Name, l.dir)
	} else if err != nil {
		return err
	}
	*open = append(*open, lock)
	n := DefaultNode()
	n.Node, n.Cluster, n.Data = int64(l.ID), filepath.Join(leafClusterDir, ClusterFile), "."
	n.Metrics, n.Log = j.listenAddress, cmp.Or(j.logLevelName, n.Log)
	files := map[string][]byte{SeedFile: fmt.Appendln(nil, Key(l.Seed)), TLSFile: l.Certificate}
	if files[NodeFile], err = yaml.Marshal(strict.Text(n, nil)); err != nil {
		return err
	}
	for _, optional := range []string{JoinedFile, EpochsFile, AddressesFile} {
		if l.Files[optional] == nil {
			if err := os.Remove(filepath.Join(l.dir, leafClusterDir, optional)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	for name, content := range l.Files {
		files[filepath.Join(leafClusterDir, name)] = content
	}
	for name, content := range files {
		path := filepath.Join(l.dir, name)
		if old, err := os.ReadFile(path); err != nil || !bytes.Equal(old, content) {
			if err := replaceUnsynced(path, content); err != nil {
				return err
			}
		}
	}
	l.Files = nil // release the files' contents, which may be large
	return nil
}

// run unpacks the leaf files, runs the leaves, and returns when all have ended. If a leaf fails, for example because it
// was revoked, the other leaves continue. With failFast, however, a leaf that fails before it has ever been up stops
// all leaves.
func (j *joinFlags) run(ctx context.Context, leaves []leaf, d *daemon) (err error) {
	var open closers
	defer func() { err = errors.Join(err, open.Close()) }()
	for i := range leaves {
		if err := j.unpack(&leaves[i], &open); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if len(leaves) > 1 {
		d.launch.sharedLedgers = new(sharedLedgers)
	}
	results := make(chan error)
	for _, l := range leaves {
		go func() {
			own := *d
			own.launch.leafName = l.Name
			wasUp, err := own.run(ctx, l.nodeFile())
			if err != nil && d.failFast && !wasUp {
				cancel()
			} else if err != nil && len(leaves) > 1 {
				d.logger.Error("a leaf has stopped", "follower", l.Name, "error", err)
			}
			results <- err
		}()
	}
	for range leaves {
		err = cmp.Or(err, <-results)
	}
	return err
}

// sharedLedgers lets the leaves in one process share each cluster's genesis and signature cache. A nil value shares
// nothing.
type sharedLedgers struct {
	byAnchor sync.Map // of *sharedLedger
}

type sharedLedger struct {
	signatureCache followhost.Signatures
	mu             sync.Mutex
	firstSystem    *System
}

func (s *sharedLedgers) ledgerOf(c *Cluster) *sharedLedger {
	l, _ := s.byAnchor.LoadOrStore(c.Anchor(), new(sharedLedger))
	return l.(*sharedLedger)
}

// newSystem returns the System of one leaf. It derives the genesis only once per cluster, but each leaf still gets its
// own application.
func (s *sharedLedgers) newSystem(c *Cluster) (*System, error) {
	if s == nil {
		return NewSystem(c, c.Resolved())
	}
	l := s.ledgerOf(c)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.firstSystem == nil {
		x, err := NewSystem(c, c.Resolved())
		if err == nil {
			l.firstSystem = x
		}
		return x, err
	}
	x, err := NewSystem(c, nil)
	if err == nil {
		cluster.ShareApplication(x, l.firstSystem)
	}
	return x, err
}

func (s *sharedLedgers) cacheSignatures(c *Cluster, node protocols.Client) protocols.Client {
	if s == nil {
		return node
	}
	return s.ledgerOf(c).signatureCache.Share(node)
}
