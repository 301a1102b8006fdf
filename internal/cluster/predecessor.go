// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Files in the directory of a client identity named "clients-N".
const (
	// KeyStoreFile has an HTTP gateway's idempotency keys.
	KeyStoreFile = "gateway.db"
	// PredecessorFile holds a [Predecessor]. It exists if the identity was recreated by restoring a backup.
	PredecessorFile = "restored.json"
)

const predecessorSchemaVersion = 1

// Predecessor describes the backup from which the cluster was restored: it records which of one client identity's
// requests the backup contains.
type Predecessor struct {
	Schema int `json:"schema"`
	// Cluster is the id of the old cluster.
	Cluster int64 `json:"cluster"`
	// Executed maps each client id to the timestamp of its last executed request.
	Executed map[protocols.NodeID]uint64 `json:"executed"`
	// CompleteUntil, if not zero, guarantees that the backup contains every request answered before this time.
	CompleteUntil time.Time `json:"complete_until,omitzero"`
}

// Covers reports whether the backup contains request k, or a later request from the same client id.
func (p *Predecessor) Covers(k protocols.RequestKey) bool { return k.Timestamp <= p.Executed[k.Client] }

// WritePredecessor writes the PredecessorFile in dir.
func WritePredecessor(dir string, p Predecessor) error {
	p.Schema = predecessorSchemaVersion
	data, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return writePublicFile(filepath.Join(dir, PredecessorFile), string(data)+"\n")
}

// ReadPredecessor reads the PredecessorFile in dir, and returns nil if there is none.
func ReadPredecessor(dir string) (*Predecessor, error) {
	path := filepath.Join(dir, PredecessorFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	p := new(Predecessor)
	if err := json.Unmarshal(data, p); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if p.Schema != predecessorSchemaVersion {
		return nil, fmt.Errorf("%s has schema %d, but this program reads schema %d", path, p.Schema, predecessorSchemaVersion)
	}
	return p, nil
}
