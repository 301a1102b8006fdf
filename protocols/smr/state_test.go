// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/micro"
)

// diskEnv is an Env that stores large states in temporary files.
type diskEnv struct {
	executorEnv
	t              *testing.T
	openStateCount int // number of unreleased states
	sent           []*StateChunk
}

func newDiskEnv(t *testing.T) *diskEnv {
	e := &diskEnv{t: t}
	e.auth = auth.New(auth.NewReal(7, []byte("secret")).Keys(0), "", nil)
	return e
}

// NewState implements protocols.StateEnv.
func (e *diskEnv) NewState() protocols.State {
	f, err := os.CreateTemp(e.t.TempDir(), "")
	require.NoError(e.t, err)
	e.openStateCount++
	return &fileState{File: f, env: e}
}

// Now implements protocols.Env.
func (e *diskEnv) Now() protocols.Time { return 0 }

// CancelTimer implements protocols.Env.
func (e *diskEnv) CancelTimer(protocols.TimerID) {}

// Send implements protocols.Env by recording state chunks.
func (e *diskEnv) Send(_ protocols.NodeID, m protocols.WireMessage) {
	if c, ok := m.(*StateChunk); ok {
		e.sent = append(e.sent, c)
	}
}

type fileState struct {
	*os.File
	env *diskEnv
}

func (s *fileState) Size() int64 {
	i, err := s.Stat()
	require.NoError(s.env.t, err)
	return i.Size()
}

func (s *fileState) Release() {
	s.env.openStateCount--
	require.NoError(s.env.t, s.Close())
}

// paddedApp is an application whose snapshots are padded with size bytes.
type paddedApp struct {
	protocols.Application
	seed uint64
	size int
}

func (b *paddedApp) Snapshot(w io.Writer) error {
	rng, rest := rand.New(rand.NewPCG(b.seed, 1)), b.size
	for rest > 0 {
		p := bytes.Repeat([]byte{byte(rest)}, min(rest, 1+rng.IntN(200_000)))
		if _, err := w.Write(p); err != nil {
			return err
		}
		rest -= len(p)
	}
	return b.Application.Snapshot(w)
}

func (b *paddedApp) Restore(r io.Reader) error {
	if _, err := io.CopyN(io.Discard, r, int64(b.size)); err != nil {
		return err
	}
	return b.Application.Restore(r)
}

// Snapshots of many sizes survive a transfer with reordered chunks byte for byte, both in memory and on disk.
func TestStateInMemoryAndOnDisk(t *testing.T) {
	for seed, size := range []int{0, 1000, largeStateBytes - 500, largeStateBytes, largeStateBytes + 1, 40*chunkSize - 90, 5 << 20} {
		env := newDiskEnv(t)
		x := NewExecutor(env, func() protocols.Application {
			return &paddedApp{micro.New(micro.Config{ReplyBytes: 8}), uint64(seed), size}
		}, 1, true, 4)
		for ts := range 7 {
			x.Apply(request(0, ts+1), nil)
		}
		digest, _ := x.Digest()
		want, err := x.Snapshot()
		require.NoError(t, err)
		require.Zero(t, env.openStateCount)
		for _, storage := range []protocols.Env{nil, env} {
			s, err := x.snapshot(storage)
			require.NoError(t, err)
			require.Equal(t, storage != nil && len(want) >= largeStateBytes, s.stored != nil)
			got, err := io.ReadAll(s.reader())
			require.NoError(t, err)
			require.True(t, bytes.Equal(want, got))

			from := &Transfer{env: env}
			for chunk := 0; chunk*chunkSize < len(want); chunk += chunksPerFetch {
				require.NoError(t, from.SendState(1, uint32(chunk), 5, digest, s))
			}
			s.Release()
			chunks := env.sent
			env.sent = nil
			rng := rand.New(rand.NewPCG(uint64(seed), 2))
			to := &Transfer{
				env: env, storage: storage, minUsefulSlot: func() uint64 { return 0 },
				sources: transferSources{ids: []int{1}, chunkLimit: maxChunks},
				target:  transferTarget{acceptedCheckpoints: []checkpointID{{5, digest}}},
			}
			var received *State
			for len(chunks) > 0 {
				require.Nil(t, received)
				i := 0
				if to.download.slot != 0 { // chunk 0 is always delivered first
					i = rng.IntN(min(len(chunks), chunksPerFetch))
				}
				_, _, received = to.OnState(1, chunks[i])
				chunks = append(chunks[:i:i], chunks[i+1:]...)
			}
			got, err = io.ReadAll(received.reader())
			require.NoError(t, err)
			require.True(t, bytes.Equal(want, got))
			require.NoError(t, x.RestoreFrom(received, digest))
			require.Error(t, x.RestoreFrom(received, protocols.Digest{1}))
			received.Release()
			require.Zero(t, env.openStateCount)
		}
	}
}

// A source cannot exhaust memory by withholding the first chunk and sending all others.
func TestTransferBoundsOutOfOrderChunks(t *testing.T) {
	env := newDiskEnv(t)
	x := &Transfer{
		env: env, storage: env, minUsefulSlot: func() uint64 { return 0 },
		sources: transferSources{ids: []int{1}, chunkLimit: maxChunks},
		target:  transferTarget{acceptedCheckpoints: []checkpointID{{5, protocols.Digest{}}}},
	}
	for c := uint32(2000); c > 0; c-- {
		x.OnState(1, &StateChunk{Slot: 5, Chunk: c, Chunks: 3000, Data: make([]byte, chunkSize)})
	}
	waiting := 0
	for _, c := range x.download.chunks {
		if len(c) > 0 {
			waiting++
		}
	}
	require.Equal(t, maxOutOfOrderChunks, waiting)
	x.Done()
	require.Zero(t, env.openStateCount)
}

func TestChunkBeyondInt32IsNotSent(t *testing.T) {
	env := newDiskEnv(t)
	require.NoError(t, (&Transfer{env: env}).SendState(1, 1<<31, 5, protocols.Digest{}, newMemoryState([]byte{1})))
	require.Empty(t, env.sent)
}
