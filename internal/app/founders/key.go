// SPDX-License-Identifier: Apache-2.0

package founders

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/hidden"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// Seed is the secret from which a party's private keys are derived.
type Seed [32]byte

// NewSeed returns a random seed.
func NewSeed() (s Seed, err error) {
	_, err = rand.Read(s[:])
	return s, err
}

// Public returns the public account key for the seed.
func (s Seed) Public() founding.Key {
	return founding.Key(ed25519.NewKeyFromSeed(s[:]).Public().(ed25519.PublicKey))
}

// Validator returns the public keys of a validator that uses the seed.
func (s Seed) Validator() (founding.Validator, error) {
	m, err := nettcp.MemberOf(0, 1, "", s)
	return founding.Validator{
		Key: Seed(founding.ClockSeed(s)).Public(), TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree,
	}, err
}

// Write writes the seed to a new file that only its owner can read.
func (s Seed) Write(path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists and an overwritten key cannot be recovered; choose another name", path)
	}
	if err != nil {
		return err
	}
	_, err = f.WriteString(hex.EncodeToString(s[:]) + "\n")
	return errors.Join(err, f.Sync(), f.Close())
}

// ReadSeed reads a key file, which must be accessible only to its owner.
func ReadSeed(path string) (Seed, error) {
	info, err := os.Stat(path)
	if err != nil {
		return Seed{}, fmt.Errorf("cannot read the private key file: %w", err)
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return Seed{}, fmt.Errorf("%s can be read by others (mode %04o); run: chmod 600 %s", path, mode, path)
	}
	data, err := bounded.ReadFile(path, bounded.Small)
	if err != nil {
		return Seed{}, err
	}
	var k strict.Key
	if k.ParseScalar(strings.TrimSpace(string(data))) != nil { // discard this error, which would quote the private key
		return Seed{}, fmt.Errorf("%s does not contain 64 hexadecimal digits; create a key file with edgebft portal key new", path)
	}
	return Seed(k), nil
}

// KeySuffix is the extension of key files.
const KeySuffix = ".key"

// ReadSeeds reads all key files in a directory.
func ReadSeeds(dir string) (list [][32]byte, err error) {
	paths, err := hidden.Glob(dir, "*"+KeySuffix)
	if err != nil {
		return nil, err
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("no *%s files in %s; create them with edgebft portal key new", KeySuffix, dir)
	}
	for _, path := range paths {
		seed, err := ReadSeed(path)
		if err != nil {
			return nil, err
		}
		list = append(list, seed)
	}
	return list, nil
}
