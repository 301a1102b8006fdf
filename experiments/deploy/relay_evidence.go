// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/evidence"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/follow/enrol"
)

// Limits on the proofs of relay misbehaviour that are downloaded from one replica.
const (
	maxEvidenceBytes = 256 << 20
	maxEvidenceFiles = 8 * enrol.MaxRelays
	evidenceTimeout  = time.Minute
)

// SaveEvidence downloads the proofs of relay misbehaviour into dir, and returns the directories that the command
// "edgebft evidence" can verify. Each replica has its own subdirectory, so that a Byzantine replica cannot overwrite
// another replica's proof. The error lists the replicas that failed; it is nil if f+1 replicas succeeded.
func (c *Cluster) SaveEvidence(ctx context.Context, dir string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, evidenceTimeout)
	defer cancel()
	ids := c.Present()
	dirs, errs := make([][]string, len(ids)), make([]error, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() {
			var files []evidence.File
			err := c.fetchJSON(ctx, ReplicaName(id), "/evidence", maxEvidenceBytes, &files)
			if err == nil {
				dirs[i], err = writeEvidence(filepath.Join(dir, ReplicaName(id)), files)
			}
			if err != nil {
				errs[i] = fmt.Errorf("replica %d: %w", id, err)
			}
		})
	}
	all.Wait()
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if _, f := c.Size(); len(ids)-len(errs) <= f {
		return nil, exit.Errorf(exit.Infrastructure, "cannot save the evidence: %w", errors.Join(errs...))
	}
	return slices.Concat(dirs...), nil
}

func writeEvidence(dir string, files []evidence.File) (dirs []string, err error) {
	if len(files) > maxEvidenceFiles {
		return nil, fmt.Errorf("%d files of evidence exceed the limit of %d", len(files), maxEvidenceFiles)
	}
	for _, f := range files {
		conviction, name, _ := strings.Cut(f.Name, "/")
		if !enrol.PlainName(conviction) || !enrol.PlainName(name) {
			return nil, fmt.Errorf("%.100q is not a valid name for a file of evidence", f.Name)
		}
		sub := filepath.Join(dir, conviction)
		if err := os.MkdirAll(sub, 0o755); err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(sub, name), f.Data, 0o644); err != nil {
			return nil, err
		}
		dirs = append(dirs, sub)
	}
	return slices.Compact(dirs), nil
}
