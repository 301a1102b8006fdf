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

	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/protocols"
)

// ownerFile names the owner of the data in a directory. The log does, too.
const ownerFile = "identity"

// ownerVersion counts the formats of directories of data: 1 named no owner.
const ownerVersion = 2

// Unfit is the error for stored data that was not written by this replica with its current configuration. Retrying does
// not help. The data is left unchanged.
type Unfit struct{ Reason string }

// Error implements error.
func (e *Unfit) Error() string { return e.Reason }

// owner is the owner of data: a member of a cluster, even after its keys and address have changed, and the
// state that the service began with.
type owner struct {
	cluster uint64
	member  uint64
	genesis protocols.Digest
}

// check returns an Unfit error if data in a directory belong to another owner. nil is nobody.
func (o owner) check(in *owner, dir string) error {
	if in == nil {
		return nil
	}
	wrong := func(what, way string, has, is any) error {
		return &Unfit{fmt.Sprintf("%s belongs to %s %v, and this is %s %v; nothing was changed. %s", dir, what, has, what, is, way)}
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
		return wrong("the ledger with genesis", "The ledger's initial state has changed (the genesis file, the key initial_version, workload_rules, workload_signatures or batch_digest, or the scenario's options.edge, its application, the application's options or the number of clients): revert the change on all replicas; a new ledger needs a new cluster",
			hex.EncodeToString(in.genesis[:shown]), hex.EncodeToString(o.genesis[:shown]))
	}
	return nil
}

// String returns the file of an owner.
func (o owner) String() string {
	text := fmt.Sprintf("format %d\ncluster %d\nmember %d\ngenesis %x\n", ownerVersion, o.cluster, o.member, o.genesis[:])
	return fmt.Sprintf("%schecksum %08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

// readOwner reads the file of an owner. It returns nil if there is none, or a damaged one, for which
// the log speaks.
func readOwner(path string) (*owner, error) {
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
	var o owner
	var genesis []byte
	if _, err := fmt.Sscanf(text, "format %d\n", &version); err != nil || version > ownerVersion {
		return nil, laterData(path, version)
	}
	if _, err := fmt.Sscanf(text, "format %d\ncluster %d\nmember %d\ngenesis %x\n", &version, &o.cluster, &o.member, &genesis); err != nil || len(genesis) != len(o.genesis) {
		return nil, &Unfit{fmt.Sprintf("%s does not name the owner of the data: %q", path, text)}
	}
	o.genesis = protocols.Digest(genesis)
	return &o, nil
}

func laterData(path string, version int) error {
	return &Unfit{fmt.Sprintf("%s: the data has format %d, but this release supports formats up to %d; start the release that wrote it, or a later one", path, version, ownerVersion)}
}

// append appends the owner as the log has it: version u8, cluster u64, member u64, genesis.
func (o owner) append(dst []byte) []byte {
	dst = append(dst, ownerVersion)
	dst = binary.BigEndian.AppendUint64(dst, o.cluster)
	dst = binary.BigEndian.AppendUint64(dst, o.member)
	return append(dst, o.genesis[:]...)
}

func parseOwner(b []byte) (*owner, error) {
	if len(b) > 0 && b[0] > ownerVersion {
		return nil, laterData("the log", int(b[0]))
	}
	if len(b) != 1+8+8+protocols.DigestSize {
		return nil, &Unfit{fmt.Sprintf("the log does not name its owner: %x", b)}
	}
	return &owner{binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:]), protocols.Digest(b[17:])}, nil
}
