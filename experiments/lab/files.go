// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"errors"
	"io/fs"
	"os"

	"github.com/edgebft/edgebft/experiments/exit"
)

// createNewFile creates a file that must not exist yet.
func createNewFile(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	switch {
	case errors.Is(err, fs.ErrExist):
		return nil, exit.Errorf(exit.Usage, "%s exists and will not be overwritten; remove it or choose another name", path)
	case err != nil:
		return nil, exit.Wrap(exit.Usage, err)
	}
	return f, nil
}

// writeAndCloseFile writes data to a file from createNewFile and closes it. If err is not nil or writing fails, it
// removes the file, because an incomplete file would block a retry.
func writeAndCloseFile(f *os.File, data []byte, err error) error {
	if err == nil {
		_, err = f.Write(data)
	}
	if e := f.Close(); err == nil {
		err = e
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// writeNewFile writes a file that must not exist yet.
func writeNewFile(path string, data []byte) error {
	f, err := createNewFile(path)
	if err != nil {
		return err
	}
	return writeAndCloseFile(f, data, nil)
}
