// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestLoadStateDetectsEveryCorruptOrMissingByte(t *testing.T) {
	app, path := newRegister(), filepath.Join(t.TempDir(), "state")
	app.Apply([]byte("value"), nil)
	valid := smr.Certificate{Applied: 1, Root: app.Root(), Signers: []protocols.NodeID{0}, Signatures: [][]byte{{7}}}
	verify := func(c *smr.Certificate) (protocols.Application, error) {
		if !reflect.DeepEqual(*c, valid) {
			return nil, errors.New("invalid certificate")
		}
		return newRegister(), nil
	}
	require.NoError(t, SaveState(path, follow.NewMachine(app, valid, nil), runDirectly))
	require.ErrorIs(t, SaveState(path, nil, func(func()) bool { return false }), ErrStopped)
	loaded, c, err := LoadState(path, verify)
	require.NoError(t, err, "a failed save keeps the old file")
	require.Equal(t, valid, c)
	require.Equal(t, app.Root(), loaded.Root())

	file, err := os.ReadFile(path)
	require.NoError(t, err)
	for i := range file {
		flipped := bytes.Clone(file)
		flipped[i] ^= 0x81
		for _, corrupt := range [][]byte{file[:i], flipped} {
			require.NoError(t, os.WriteFile(path, corrupt, 0o600))
			_, _, err := LoadState(path, verify)
			require.Error(t, err, "byte %d", i)
		}
	}
	require.NoError(t, SaveState(path, follow.NewMachine(app, smr.Certificate{}, nil), runDirectly))
	require.NoFileExists(t, path, "a discarded state is not loaded again")
}

// appWithViews is an application whose snapshot has three parts: a direct write, a deferred view.Write, and another
// direct write.
type appWithViews struct {
	protocols.Application
	encode view.Encoder
}

func (a appWithViews) Snapshot(w io.Writer) error {
	return errors.Join(view.Bytes([]byte("<"))(w), view.Write(w, 1, a.encode), view.Bytes([]byte(">"))(w))
}

func TestSaveStateEncodesOffTheLane(t *testing.T) {
	path, onLane := filepath.Join(t.TempDir(), "state"), false
	app := appWithViews{newRegister(), func(w io.Writer) error {
		require.False(t, onLane)
		return view.Bytes([]byte("view"))(w)
	}}
	require.NoError(t, SaveState(path, follow.NewMachine(app, smr.Certificate{Applied: 1}, nil), func(f func()) bool {
		onLane = true
		f()
		onLane = false
		return true
	}))
	file, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, bytes.HasSuffix(file, []byte("<view>")))
}
