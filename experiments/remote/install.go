// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/deploy/systemd"
	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/bounded"
)

var (
	//go:embed script/sums.sh
	checksumsScript string
	//go:embed script/put.sh
	uploadScript string
	//go:embed script/keys.sh
	keysScript string
	//go:embed script/first.sh
	firstStartScript string
)

// Paths on a replica's machine.
const (
	stateDir       = "/var/lib/edgebft"
	nodeDir        = stateDir + "/node"
	privateKeyFile = nodeDir + "/" + node.SeedFile
	unitFile       = "/etc/systemd/system/edgebft.service"
	programFile    = "/usr/local/bin/" + node.DaemonName
)

// file is a file to install on a machine.
type file struct {
	path       string
	mode       string // defaults to 644
	sourcePath string // local source path, or ""
	// data is the content, unless isLarge is set. Large files, such as a restored state, are streamed from disk.
	data    []byte
	isLarge bool
	size    int64
	hash    string // SHA-256
}

func (f *file) checksum() string {
	if f.hash == "" {
		x := sha256.Sum256(f.data)
		f.hash = hex.EncodeToString(x[:])
	}
	return f.hash
}

// open returns the content.
func (f *file) open() (io.ReadCloser, error) {
	if f.isLarge {
		return os.Open(f.sourcePath)
	}
	return io.NopCloser(bytes.NewReader(f.data)), nil
}

// hashLarge computes the size and hash of a large file without loading it into memory.
func (f *file) hashLarge() error {
	r, err := f.open()
	if err != nil {
		return err
	}
	h := sha256.New()
	f.size, err = io.Copy(h, r)
	f.hash = hex.EncodeToString(h.Sum(nil))
	return errors.Join(err, r.Close())
}

// replicaFiles returns the files for a replica's machine. The binary comes last, so that the old binary can still be
// started while the other files are copied. The private key is included only if it exists locally; otherwise it is
// already on the machine.
func (m *machine) replicaFiles(c *node.Cluster) ([]file, error) {
	own := c.Path(deploy.ReplicaName(m.Replica)) + "/"
	if x, err := node.ReadCertificates(own + node.TLSFile); err != nil {
		return nil, err
	} else if key, _ := x[0].PublicKey.(ed25519.PublicKey); node.Key(key) != c.Replicas[m.Replica].TLS {
		return nil, fmt.Errorf("%s does not match the replica's current key; run: edgebft cluster cert renew %s", own+node.TLSFile, c.Dir)
	}
	list := []file{
		{path: nodeDir + "/" + node.NodeFile, sourcePath: own + node.NodeFile},
		{path: nodeDir + "/" + node.TLSFile, sourcePath: own + node.TLSFile},
		{path: unitFile, data: systemd.Unit},
		{path: programFile, mode: "755", sourcePath: m.localProgramPath, isLarge: m.localProgramPath != ""},
	}
	if _, err := os.Lstat(own + node.SeedFile); err == nil {
		list = slices.Insert(list, 2, file{path: privateKeyFile, mode: "600", sourcePath: own + node.SeedFile})
	}
	for i, name := range c.Files() {
		list = slices.Insert(list, i, file{
			path: path.Join(stateDir, name), sourcePath: c.Path(name),
			isLarge: name == c.Restored.File,
		})
	}
	return loadFiles(list)
}

// loadFiles reads the local source files, or only hashes them if they are large.
func loadFiles(list []file) ([]file, error) {
	for i := range list {
		f := &list[i]
		f.mode = cmp.Or(f.mode, "644")
		var err error
		switch {
		case f.isLarge:
			err = f.hashLarge()
		case f.sourcePath != "":
			f.data, err = bounded.ReadFile(f.sourcePath, bounded.Large)
		}
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// findChangedFiles returns the files that are absent or different on the machine. It also returns a map from path to
// checksum, for the machine's copies of these files and for the machine's private key.
func (m *machine) findChangedFiles(ctx context.Context, files []file) ([]file, map[string]string, error) {
	paths := []string{privateKeyFile}
	for _, f := range files {
		paths = append(paths, f.path)
	}
	out, err := m.run(ctx, checksumsScript, nil, paths...)
	remoteSums := make(map[string]string)
	for line := range strings.Lines(out) {
		if sum, name, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			remoteSums[name] = sum
		}
	}
	return slices.DeleteFunc(files, func(f file) bool {
		return remoteSums[f.path] == f.checksum() || remoteSums[f.path] != "" &&
			bytes.HasPrefix(f.data, []byte(deploy.GuessedNodeFile))
	}), remoteSums, err
}

// uploadChangedFiles copies the files that differ on the machine.
func (m *machine) uploadChangedFiles(ctx context.Context, files []file, o *Options) error {
	files, err := loadFiles(files)
	if err == nil {
		files, _, err = m.findChangedFiles(ctx, files)
	}
	if err != nil {
		return err
	}
	return m.upload(ctx, files, o)
}

// ensureKeyPair returns the replica's public keys. The machine first generates a private key if it has none.
func (m *machine) ensureKeyPair(ctx context.Context, c *node.Cluster, o *Options) (node.Keys, error) {
	err := m.uploadChangedFiles(ctx, []file{
		{path: nodeDir + "/" + node.NodeFile, sourcePath: c.Path(deploy.ReplicaName(m.Replica)) + "/" + node.NodeFile},
		{path: programFile, mode: "755", sourcePath: m.localProgramPath},
	}, o)
	if err != nil {
		return node.Keys{}, err
	}
	out, err := m.run(ctx, keysScript, nil, "")
	if err != nil {
		return node.Keys{}, err
	}
	return node.ParseKeys(out)
}

// install copies the changed files to the machine, and records them in m.Changed. It never replaces a private key.
func (m *machine) install(ctx context.Context, c *node.Cluster, o *Options) error {
	files, err := m.replicaFiles(c)
	if err != nil {
		return err
	}
	files, remoteSums, err := m.findChangedFiles(ctx, files)
	if err != nil {
		return err
	}
	if err := m.checkCredentials(c, files, remoteSums, o); err != nil {
		return err
	}
	if err := m.upload(ctx, files, o); err != nil {
		return err
	}
	return m.moveFirstStartMarker(ctx, c)
}

// upload copies files to the machine in a single ssh call, because a remote shell may take a second to start.
func (m *machine) upload(ctx context.Context, files []file, o *Options) error {
	if len(files) == 0 {
		return nil
	}
	all, home := files, stateDir
	if m.Portal != "" {
		home = portalStateDir
	} else if m.Gateway != "" {
		home = gatewayStateDir
	} else if m.Follower != "" {
		home = followerStateDir
	}
	if !m.Found.Due && slices.ContainsFunc(files, func(f file) bool { return needsRestart(f.path) }) {
		// If this run is interrupted before the restart, the marker file restart-due makes the next run restart the
		// service.
		all = slices.Insert(slices.Clone(files), 0, file{path: home + "/restart-due", mode: "644"})
		m.Found.Due = true
	}
	args, names := []string{home}, []string(nil)
	for i := range all {
		args = append(args, all[i].path, all[i].mode, all[i].checksum())
	}
	for _, f := range files {
		names = append(names, f.path)
	}
	archive, w := io.Pipe()
	go func() { _ = w.CloseWithError(writeArchive(w, all)) }() // the reader receives the error
	defer archive.Close()
	o.Say("%s: %s", m.label(), strings.Join(names, " "))
	if _, err := m.run(ctx, uploadScript, archive, args...); err != nil {
		return err
	}
	m.Changed = append(m.Changed, names...)
	return nil
}

// writeArchive writes a tar archive in which each file is named by its index.
func writeArchive(to io.Writer, files []file) error {
	w := tar.NewWriter(to)
	for i := range files {
		f := &files[i]
		if !f.isLarge {
			f.size = int64(len(f.data))
		}
		if err := w.WriteHeader(&tar.Header{Name: strconv.Itoa(i), Mode: 0o600, Size: f.size}); err != nil {
			return err
		}
		r, err := f.open()
		if err != nil {
			return err
		}
		_, err = io.Copy(w, r)
		if err = errors.Join(err, r.Close()); err != nil {
			return err
		}
	}
	return w.Close()
}
