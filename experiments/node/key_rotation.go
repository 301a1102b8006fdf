// SPDX-License-Identifier: Apache-2.0

package node

import (
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
)

// NextSuffix is what the names of seed and certificate end with that a replica uses as soon as the members agree on its new key.
const NextSuffix = ".next"

// errNewKey ends a life of a replica whose key is another one now. The next life begins at once.
var errNewKey = errors.New("this replica has a new key")

// turnKey takes the next seed into use if the others know the replica by its key. The old one is gone then.
func (n *Node) turnKey(known Key) error {
	seed, certificate := n.file(n.Seed), n.file(n.Certificate)
	text, err := os.ReadFile(seed + NextSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var next Key
	if err := next.ParseScalar(strings.TrimSpace(string(text))); err != nil {
		if own, e := n.Identity(); e == nil && Key(nettcp.TLSKey(own.Seed).Public().(ed25519.PublicKey)) == known {
			return nil // it was never finished, and nobody needs it
		}
		return n.doc.Errorf("seed", "%s does not contain 64 hexadecimal digits", seed+NextSuffix)
	}
	if Key(nettcp.TLSKey(next).Public().(ed25519.PublicKey)) != known {
		return nil
	}
	// The certificate comes first: if the machine fails in between, the next start goes on here.
	if err := os.Rename(certificate+NextSuffix, certificate); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Rename(seed+NextSuffix, seed); err != nil {
		return err
	}
	n.fingerprint = fingerprint(certificate)
	return nil
}

// WriteNext writes the next seed and certificate of a replica into its directory.
func WriteNext(dir string, seed [32]byte, certificate []byte) error {
	if err := os.WriteFile(filepath.Join(dir, TLSFile+NextSuffix), certificate, 0o644); err != nil {
		return err
	}
	return wal.ReplaceFile(filepath.Join(dir, SeedFile+NextSuffix), hex.EncodeToString(seed[:])+"\n")
}
