// SPDX-License-Identifier: Apache-2.0

package cluster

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

// NextSuffix is the file name suffix of a replica's next seed and certificate. The replica switches to these files once
// the members agree on its new key.
const NextSuffix = ".next"

// RotateKey completes a key rotation by replacing the node's seed and certificate with their NextSuffix files. This
// destroys the old seed. The parameter "known" is the TLS key that the members have agreed on for this node; RotateKey
// does nothing unless that key is derived from the next seed.
func RotateKey(n *Node, known Key) error {
	seed, certificate := n.resolvePath(n.Seed), n.resolvePath(n.Certificate)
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
			return nil // the next seed is incomplete, and the current key is still valid
		}
		return n.doc.Errorf("seed", "%s does not contain 64 hexadecimal digits", seed+NextSuffix)
	}
	if Key(nettcp.TLSKey(next).Public().(ed25519.PublicKey)) != known {
		return nil
	}
	// Rename the certificate first: after a crash in between, the next seed still exists and the rotation resumes.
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
