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
)

var (
	//go:embed script/sums.sh
	sumsScript string
	//go:embed script/put.sh
	putScript string
	//go:embed script/keys.sh
	keysScript string
	//go:embed script/first.sh
	firstScript string
)

// Where things are on a machine.
const (
	stateDir    = "/var/lib/edgebft"
	nodeDir     = stateDir + "/node"
	secretFile  = nodeDir + "/" + node.SeedFile
	unitFile    = "/etc/systemd/system/edgebft.service"
	programFile = "/usr/local/bin/" + node.DaemonName
)

// file is one that a machine has to have.
type file struct {
	path string
	mode string // "" is 644
	from string // where it is here, "" for nowhere
	// data is the content, unless that is large: a state of a restored cluster stays where it is.
	data  []byte
	large bool
	size  int64
	hash  string // SHA-256
}

func (f *file) sum() string {
	if f.hash == "" {
		x := sha256.Sum256(f.data)
		f.hash = hex.EncodeToString(x[:])
	}
	return f.hash
}

// open returns the content.
func (f *file) open() (io.ReadCloser, error) {
	if f.large {
		return os.Open(f.from)
	}
	return io.NopCloser(bytes.NewReader(f.data)), nil
}

// measure reads a large file without keeping it.
func (f *file) measure() error {
	r, err := f.open()
	if err != nil {
		return err
	}
	h := sha256.New()
	f.size, err = io.Copy(h, r)
	f.hash = hex.EncodeToString(h.Sum(nil))
	return errors.Join(err, r.Close())
}

// files returns what the machine of a replica needs, the program last: until it is there the old one can still start. Without a secret
// of its own here, the replica has it there.
func (m *machine) files(c *node.Cluster) ([]file, error) {
	own := c.Path(deploy.ReplicaName(m.Replica)) + "/"
	if x, err := node.ReadCertificates(own + node.TLSFile); err != nil {
		return nil, err
	} else if key, _ := x[0].PublicKey.(ed25519.PublicKey); node.Key(key) != c.Replicas[m.Replica].TLS {
		return nil, fmt.Errorf("%s does not match the replica's current key; run: edgebft cluster cert renew %s", own+node.TLSFile, c.Dir)
	}
	list := []file{
		{path: nodeDir + "/" + node.NodeFile, from: own + node.NodeFile},
		{path: nodeDir + "/" + node.TLSFile, from: own + node.TLSFile},
		{path: unitFile, data: systemd.Unit},
		{path: programFile, mode: "755", from: m.program, large: m.program != ""},
	}
	if _, err := os.Lstat(own + node.SeedFile); err == nil {
		list = slices.Insert(list, 2, file{path: secretFile, mode: "600", from: own + node.SeedFile})
	}
	for i, name := range c.Files() {
		list = slices.Insert(list, i, file{path: path.Join(stateDir, name), from: c.Path(name), large: name == c.Restored.File})
	}
	return load(list)
}

// load reads the files that are here.
func load(list []file) ([]file, error) {
	for i := range list {
		f := &list[i]
		f.mode = cmp.Or(f.mode, "644")
		var err error
		switch {
		case f.large:
			err = f.measure()
		case f.from != "":
			f.data, err = os.ReadFile(f.from)
		}
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// missing returns those of the files that the machine does not have, and the checksums of what it has in their places and of its secret.
func (m *machine) missing(ctx context.Context, files []file) ([]file, map[string]string, error) {
	paths := []string{secretFile}
	for _, f := range files {
		paths = append(paths, f.path)
	}
	said, err := m.run(ctx, sumsScript, nil, paths...)
	there := make(map[string]string)
	for line := range strings.Lines(said) {
		if sum, name, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			there[name] = sum
		}
	}
	return slices.DeleteFunc(files, func(f file) bool {
		return there[f.path] == f.sum() || there[f.path] != "" && bytes.HasPrefix(f.data, []byte(deploy.GuessedNodeFile))
	}), there, err
}

// update copies those of the files that differ on the machine.
func (m *machine) update(ctx context.Context, files []file, o *Options) error {
	files, err := load(files)
	if err == nil {
		files, _, err = m.missing(ctx, files)
	}
	if err != nil {
		return err
	}
	return m.put(ctx, files, o)
}

// makeKeys returns the public keys of the replica there, whose secret is made there if there is none.
func (m *machine) makeKeys(ctx context.Context, c *node.Cluster, o *Options) (node.Keys, error) {
	err := m.update(ctx, []file{
		{path: nodeDir + "/" + node.NodeFile, from: c.Path(deploy.ReplicaName(m.Replica)) + "/" + node.NodeFile},
		{path: programFile, mode: "755", from: m.program},
	}, o)
	if err != nil {
		return node.Keys{}, err
	}
	said, err := m.run(ctx, keysScript, nil, "")
	if err != nil {
		return node.Keys{}, err
	}
	return node.ParseKeys(said)
}

// install brings what is new to the machine, and notes it. A replica keeps the secret that it has.
func (m *machine) install(ctx context.Context, c *node.Cluster, o *Options) error {
	files, err := m.files(c)
	if err != nil {
		return err
	}
	files, there, err := m.missing(ctx, files)
	if err != nil {
		return err
	}
	if err := m.checkCredentials(c, files, there, o); err != nil {
		return err
	}
	if err := m.put(ctx, files, o); err != nil {
		return err
	}
	return m.first(ctx, c)
}

// put brings files to the machine, all over one connection and in one go: the shell of a machine may take a second to start.
func (m *machine) put(ctx context.Context, files []file, o *Options) error {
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
	if !m.Found.Due && slices.ContainsFunc(files, func(f file) bool { return needsStart(f.path) }) {
		// Whoever is interrupted before the restart has to make up for it next time.
		all = slices.Insert(slices.Clone(files), 0, file{path: home + "/restart-due", mode: "644"})
		m.Found.Due = true
	}
	args, names := []string{home}, []string(nil)
	for i := range all {
		args = append(args, all[i].path, all[i].mode, all[i].sum())
	}
	for _, f := range files {
		names = append(names, f.path)
	}
	archive, w := io.Pipe()
	go func() { _ = w.CloseWithError(writeArchive(w, all)) }() // whoever reads gets the error
	defer archive.Close()
	o.Say("%s: %s", m.label(), strings.Join(names, " "))
	if _, err := m.run(ctx, putScript, archive, args...); err != nil {
		return err
	}
	m.Changed = append(m.Changed, names...)
	return nil
}

// writeArchive writes the files as an archive, under their numbers.
func writeArchive(to io.Writer, files []file) error {
	w := tar.NewWriter(to)
	for i := range files {
		f := &files[i]
		if !f.large {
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
