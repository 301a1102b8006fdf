// SPDX-License-Identifier: Apache-2.0

package enrol

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// LeafVersion is the version of the leaf files that this release reads and writes.
	LeafVersion = 1
	// MaxLeafFile bounds the size of a leaf file, in bytes.
	MaxLeafFile = 256 << 20
	// MaxName bounds the names of leaves and of their files, in bytes.
	MaxName = 64
)

// LeafFile holds all that a leaf needs to join, including its private key.
type LeafFile struct {
	Version int              `json:"version"`
	Name    string           `json:"name"`
	ID      protocols.NodeID `json:"id"`
	Seed    [32]byte         `json:"-"`
	// Certificate is PEM-encoded.
	Certificate []byte `json:"certificate"`
	// Files are the cluster's public files, by name.
	Files map[string][]byte `json:"files"`
}

type leafJSON struct {
	*LeafFile
	Seed []byte `json:"seed"`
}

// Encode returns the content of the file.
func (l *LeafFile) Encode() []byte {
	b, err := json.MarshalIndent(leafJSON{l, l.Seed[:]}, "", "  ")
	if err != nil {
		panic("enrol: cannot encode a leaf file: " + err.Error()) // its types always encode
	}
	return append(b, '\n')
}

// DecodeLeaf parses a leaf file. It checks that the leaf's name and the names of the embedded files satisfy PlainName.
func DecodeLeaf(b []byte) (*LeafFile, error) {
	if len(b) > MaxLeafFile {
		return nil, fmt.Errorf("not a valid leaf file: it exceeds the limit of %d MiB", MaxLeafFile>>20)
	}
	text := leafJSON{LeafFile: new(LeafFile)}
	err := json.Unmarshal(bytes.TrimPrefix(b, []byte("\ufeff")), &text)
	switch {
	case text.Version > LeafVersion:
		return nil, fmt.Errorf("the leaf file has version %d, but this release reads only version %d; upgrade it",
			text.Version, LeafVersion)
	case bytes.HasPrefix(b, []byte{0xff, 0xfe}), bytes.HasPrefix(b, []byte{0xfe, 0xff}):
		err = errors.New("it is encoded in UTF-16 instead of UTF-8")
	case err == nil:
		err = text.check()
	}
	if err != nil {
		return nil, fmt.Errorf("not a valid leaf file: %w; use a file from edgebft cluster follower add", err)
	}
	text.LeafFile.Seed = [32]byte(text.Seed)
	return text.LeafFile, nil
}

func (l leafJSON) check() error {
	switch {
	case l.Version != LeafVersion:
		return errors.New("the version is missing")
	case !IsLeaf(l.ID):
		return fmt.Errorf("the id %d is not between %d and %d", l.ID, FirstLeaf, FirstLeaf+LeafIDs-1)
	case len(l.Seed) != len(l.LeafFile.Seed):
		return fmt.Errorf("the seed has %d bytes instead of 32", len(l.Seed))
	case len(l.Certificate) == 0 || len(l.Files) == 0:
		return errors.New("the certificate or the cluster's files are missing")
	}
	for _, name := range append(slices.Sorted(maps.Keys(l.Files)), l.Name) {
		if !PlainName(name) {
			return fmt.Errorf("%.100q is not a plain file name", name)
		}
	}
	return nil
}

// PlainName reports whether a name is safe in paths and commands: a letter or digit, followed by letters, digits, '-',
// '_' and '.', and at most MaxName bytes.
func PlainName(name string) bool {
	const alphanumeric = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	return name != "" && len(name) <= MaxName && strings.Contains(alphanumeric, name[:1]) &&
		strings.Trim(name, alphanumeric+"-_.") == ""
}
