// SPDX-License-Identifier: Apache-2.0

// Package portalfiles archives the files of a portal that cannot be rebuilt from the ledger: the device descriptions,
// the accounts' display names and the broker's private key.
package portalfiles

import (
	"archive/tar"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// archivedPathPattern matches the paths of the archived files, relative to the portal's directory.
var archivedPathPattern = regexp.MustCompile(`^(broker\.key|names/\d+\.name|things/(schemas/)?[0-9a-f]{64}\.td\.json)$`)

// maxFileBytes limits the size of an archived file. It is far above the portal's own limit for a device description.
const maxFileBytes = 16 << 20

// Pack returns the files in a portal's directory as a tar archive, or nil if there are none. The portal may be running.
func Pack(dir string) ([]byte, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		if err == nil && archivedPathPattern.MatchString(name) {
			err = archiveFile(w, dir, name)
		}
		if errors.Is(err, fs.ErrNotExist) { // evicted meanwhile, or a portal without a directory
			return nil
		}
		return err
	})
	if err != nil || archive.Len() == 0 {
		return nil, err
	}
	err = w.Close()
	return archive.Bytes(), err
}

func archiveFile(w *tar.Writer, dir, name string) error {
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err == nil {
		err = w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(data))})
	}
	if err == nil {
		_, err = w.Write(data)
	}
	return err
}

// Unpack writes the files of an archive into a portal's directory. It skips all other entries.
func Unpack(archive io.Reader, dir string) error {
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case h.Typeflag != tar.TypeReg || !archivedPathPattern.MatchString(h.Name):
			continue
		case h.Size > maxFileBytes:
			return fmt.Errorf("%s has %d bytes; the maximum is %d", h.Name, h.Size, maxFileBytes)
		}
		data, err := io.ReadAll(r)
		if err != nil {
			return err
		}
		path := filepath.Join(dir, h.Name)
		if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, data) {
			continue
		}
		if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), disk.Replace(path, data)); err != nil {
			return err
		}
	}
}
