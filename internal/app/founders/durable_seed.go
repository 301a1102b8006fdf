// SPDX-License-Identifier: Apache-2.0

package founders

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// DurableSeed reads or creates a key file, and returns once the file would survive a power failure.
func DurableSeed(path string) (Seed, error) {
	seed, err := ReadSeed(path)
	if errors.Is(err, fs.ErrNotExist) {
		if seed, err = NewSeed(); err == nil {
			err = seed.Write(path)
		}
	}
	if err != nil {
		return seed, err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return seed, err
	}
	return seed, errors.Join(dir.Sync(), dir.Close())
}
