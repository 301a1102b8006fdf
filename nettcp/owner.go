// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"strings"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/protocols"
)

// ownerFile identifies the owner of a data directory. The log also records the owner.
const ownerFile = "identity"

// dataFormatVersion is the format version of the data directory. Version 1 recorded no owner.
const dataFormatVersion = 2

// Unfit is the error for stored data that was not written by this replica with its current configuration. Retrying does
// not help. The data is left unchanged.
type Unfit struct{ Reason string }

// Error implements error.
func (e *Unfit) Error() string { return e.Reason }

// dataOwner identifies the owner of stored data: a cluster, a member of it, and the application's initial state. It
// stays the same when the member's keys or address change.
type dataOwner struct {
	cluster uint64
	member  uint64
	genesis protocols.Digest
}

// check returns an Unfit error if the given owner, which was read from dir, differs from o. A nil argument means that
// no owner is stored, and passes the check.
func (o dataOwner) check(in *dataOwner, dir string) error {
	if in == nil {
		return nil
	}
	wrong := func(what, remedy string, has, is any) error {
		return &Unfit{fmt.Sprintf("%s belongs to %s %v, and this is %s %v; nothing was changed. %s", dir, what, has, what, is, remedy)}
	}
	switch {
	case in.cluster != o.cluster:
		return wrong("cluster", "Give this replica its own data directory, or the configuration files of the other cluster", in.cluster, o.cluster)
	case in.member != o.member:
		return wrong("member", "Every replica has its own data directory: use the one with this replica's id", in.member, o.member)
	case in.genesis != o.genesis && in.genesis != protocols.Digest{} && o.genesis != protocols.Digest{}:
		shown := 8
		if [8]byte(in.genesis[:]) == [8]byte(o.genesis[:]) {
			shown = len(o.genesis)
		}
		return wrong("the ledger with genesis", "The ledger's initial state has changed (the genesis file, the key initial_version, initial_state_budget, workload_rules, workload_signatures or batch_digest, or the scenario's options.edge, its application, the application's options or the number of clients): revert the change on all replicas; a new ledger needs a new cluster",
			hex.EncodeToString(in.genesis[:shown]), hex.EncodeToString(o.genesis[:shown]))
	}
	return nil
}

// String returns the contents of ownerFile.
func (o dataOwner) String() string {
	text := fmt.Sprintf("format %d\ncluster %d\nmember %d\ngenesis %x\n", dataFormatVersion, o.cluster, o.member, o.genesis[:])
	return fmt.Sprintf("%schecksum %08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

// readOwner reads an ownerFile. It returns nil if the file is missing or corrupt; the owner recorded in the log then
// applies.
func readOwner(path string) (*dataOwner, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || disk.Unreadable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	text, sum, _ := strings.Cut(string(data), "checksum ")
	if strings.TrimSpace(sum) != fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text))) {
		return nil, nil
	}
	var version int
	var o dataOwner
	var genesis []byte
	if _, err := fmt.Sscanf(text, "format %d\n", &version); err != nil || version > dataFormatVersion {
		return nil, newerFormatError(path, version)
	}
	if _, err := fmt.Sscanf(text, "format %d\ncluster %d\nmember %d\ngenesis %x\n", &version, &o.cluster, &o.member, &genesis); err != nil || len(genesis) != len(o.genesis) {
		return nil, &Unfit{fmt.Sprintf("%s does not name the owner of the data: %q", path, text)}
	}
	o.genesis = protocols.Digest(genesis)
	return &o, nil
}

func newerFormatError(path string, version int) error {
	return &Unfit{fmt.Sprintf("%s: the data has format %d, but this release supports formats up to %d; start the release that wrote it, or a later one", path, version, dataFormatVersion)}
}

// append appends the owner in the log's encoding: version (u8), cluster (u64), member (u64) and genesis.
func (o dataOwner) append(dst []byte) []byte {
	dst = append(dst, dataFormatVersion)
	dst = binary.BigEndian.AppendUint64(dst, o.cluster)
	dst = binary.BigEndian.AppendUint64(dst, o.member)
	return append(dst, o.genesis[:]...)
}

func parseOwner(b []byte) (*dataOwner, error) {
	if len(b) > 0 && b[0] > dataFormatVersion {
		return nil, newerFormatError("the log", int(b[0]))
	}
	if len(b) != 1+8+8+protocols.DigestSize {
		return nil, &Unfit{fmt.Sprintf("the log does not name its owner: %x", b)}
	}
	return &dataOwner{binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:]), protocols.Digest(b[17:])}, nil
}
