// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/protocols"
)

// CheckBackup runs the checks of Backup that need no contact with a replica.
func (c *Cluster) CheckBackup(path string) error {
	if !c.Resolved().Certifies() {
		return exit.Errorf(exit.Usage, "replicas of %s do not sign their state, so a backup could not be verified; docs/concepts/protocols.md lists the protocols that can be backed up", c.Resolved().Protocol)
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return exit.Errorf(exit.Usage, "%s is a directory; name the backup file: edgebft cluster backup DIR FILE", path)
	}
	if err := checkWritable(filepath.Dir(path)); err != nil {
		return err
	}
	if _, err := os.Lstat(path); err == nil {
		return exit.Errorf(exit.Usage, "%s already exists; give each backup a unique name, for example with the date", path)
	}
	return nil
}

// checkWritable returns an error unless a file can be written in dir.
func checkWritable(dir string) error {
	f, err := os.CreateTemp(dir, ".probe-*")
	if err == nil {
		_, err = f.Write([]byte{0})
		err = errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	if err != nil {
		return storageError(dir, err)
	}
	return nil
}

func storageError(dir string, err error) error {
	if file, ok := errors.AsType[*fs.PathError](err); ok { // omit the temporary file's name
		err = file.Err
	}
	return exit.Errorf(exit.Infrastructure, "cannot write the backup to the directory %s: %w", dir, err)
}

// errorReportingState wraps a state on the local disk, and passes disk errors to onError. Without this wrapper, the
// state transfer would blame these errors on the sending replica.
type errorReportingState struct {
	protocols.State
	dir     string
	onError func(error)
}

// Write implements io.Writer.
func (s *errorReportingState) Write(b []byte) (int, error) {
	return s.reportDiskError(s.State.Write(b))
}

// ReadAt implements io.ReaderAt.
func (s *errorReportingState) ReadAt(b []byte, at int64) (int, error) {
	return s.reportDiskError(s.State.ReadAt(b, at))
}

func (s *errorReportingState) reportDiskError(n int, err error) (int, error) {
	if err != nil && !errors.Is(err, io.EOF) {
		s.onError(storageError(s.dir, err))
	}
	return n, err
}
