// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// Keys are the public keys of a node.
type Keys struct {
	TLS, Verify, Agree Key
	// BLS has the format of Replica.BLS. It is empty in the daemon for edge nodes.
	BLS string
}

// String returns the keys as lines of cluster.yaml.
func (k *Keys) String() string {
	text := fmt.Sprintf("tls: %v\nverify: %v\nagree: %v\n", k.TLS, k.Verify, k.Agree)
	if k.BLS != "" {
		text += "bls: " + k.BLS + "\n"
	}
	return text
}

// ParseKeys parses the output of Keys.String.
func ParseKeys(text string) (k Keys, err error) {
	for _, x := range []struct {
		name string
		to   *Key
	}{{"tls: ", &k.TLS}, {"verify: ", &k.Verify}, {"agree: ", &k.Agree}} {
		line, rest, _ := strings.Cut(text, "\n")
		value, ok := strings.CutPrefix(line, x.name)
		if !ok {
			return k, fmt.Errorf("cannot parse %.200q as the public keys of a node", text)
		}
		if err := x.to.ParseScalar(value); err != nil {
			return k, err
		}
		text = rest
	}
	if rest, ok := strings.CutPrefix(text, "bls: "); ok {
		k.BLS, _, _ = strings.Cut(rest, "\n")
	}
	return k, nil
}

// Values of the flag --keys of the daemon.
const (
	CurrentKeys = "true"
	NextKeys    = "next"
)

// KeysOf returns the current or the next public keys of the node whose node file is at path. An existing seed is never
// replaced. A missing seed is generated and made durable before its keys are returned.
func KeysOf(path, which string) (*Keys, error) {
	n, err := LoadNode(path)
	if err != nil {
		return nil, err
	}
	switch which {
	case CurrentKeys:
	case NextKeys:
		n.Seed += NextSuffix
	default:
		return nil, fmt.Errorf("--keys=%s is not valid; use --keys, or --keys=%s for the keys of the next key rotation", which, NextKeys)
	}
	file := n.resolvePath(n.Seed)
	if _, err := os.Lstat(file); errors.Is(err, fs.ErrNotExist) {
		if err := createSeed(file); err != nil {
			return nil, err
		}
	}
	seed, err := n.readSeed()
	if err != nil {
		return nil, err
	}
	m, err := nettcp.MemberOf(protocols.NodeID(n.Node), 1, "", seed)
	return &Keys{TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree, BLS: BLSKey(seed)}, err
}

// createSeed creates a file with a random seed. If another process creates the file first, that seed is kept.
func createSeed(path string) (err error) {
	var seed Key
	if _, err := rand.Read(seed[:]); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), SeedFile+".new-*") // only its owner can read it
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(f.Name())) }()
	_, err = fmt.Fprintln(f, seed)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Link(f.Name(), path); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
