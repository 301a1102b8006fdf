// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/hoststate"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

var storeRing = auth.NewModelled(1, 1)

// hashMachine is a test Machine whose state root is a hash chain over its requests.
type hashMachine struct {
	follow.Machine
	stateCert smr.Certificate
}

func hashChain(a protocols.Auth, root protocols.Digest, requests []protocols.Request) protocols.Digest {
	for _, r := range requests {
		root = a.Digest(binary.AppendVarint(append(root[:], r.Op...), int64(r.Client)))
	}
	return root
}

func (m *hashMachine) Certificate() smr.Certificate { return m.stateCert }

func (m *hashMachine) Adopt(c *smr.Certificate, _ protocols.Application) error {
	m.stateCert = *c
	return nil
}

func (m *hashMachine) Apply(
	a protocols.Auth, c *smr.Certificate, requests []protocols.Request, _ func(uint64) *epoch.Record,
) error {
	if hashChain(a, m.stateCert.Root, requests) != c.Root {
		return errors.New("wrong root")
	}
	return m.Adopt(c, nil)
}

// storeHarness runs a Store in virtual time.
type storeHarness struct {
	t         *testing.T
	auth      protocols.Auth
	path      string
	stateSize int64
	now       time.Time
	store     *Store
	machine   follow.Machine

	snapshotCert   smr.Certificate
	beforeSnapshot func() error
	writtenBytes   int64
	failures       int
}

func newStoreHarness(t *testing.T, stateSize int64) *storeHarness {
	b := &storeHarness{t: t, path: filepath.Join(t.TempDir(), "state"), stateSize: stateSize, now: time.Now()}
	b.auth, b.beforeSnapshot = auth.New(storeRing.Keys(0), "", nil), func() error { return nil }
	require.NoError(t, b.boot())
	b.run(1, 1)
	b.writtenBytes = 0
	return b
}

func (b *storeHarness) boot() (err error) {
	b.store = NewStore(b.path, SavePeriod, func() error {
		if err := b.beforeSnapshot(); err != nil {
			return err
		}
		b.snapshotCert, b.writtenBytes = b.machine.Certificate(), b.writtenBytes+b.stateSize
		return errors.Join(os.WriteFile(b.path, nil, 0o600), os.Truncate(b.path, b.stateSize))
	})
	trail := epoch.NewTrail(epoch.Founding(protocols.Byzantine, make([]epoch.Member, 1), 0, 0, nil))
	b.machine, err = b.store.Recover(&hashMachine{stateCert: b.snapshotCert}, trail, b.auth)
	return err
}

func (b *storeHarness) height() uint64 { return b.machine.Certificate().Applied }

func (b *storeHarness) apply(size int) {
	requests := []protocols.Request{{Client: protocols.FirstClient, Op: bytes.Repeat([]byte{byte(b.height())}, size)}}
	c := smr.Certificate{Applied: b.height() + 1, Root: hashChain(b.auth, b.machine.Certificate().Root, requests)}
	c.Signers, c.Signatures = protocols.Replicas(1), [][]byte{b.auth.Sign(smr.TagCertify, c.Digest(b.auth))}
	require.NoError(b.t, b.machine.Apply(b.auth, &c, requests, nil))
}

// run applies one request per second, or none if size is 0.
func (b *storeHarness) run(seconds, size int) {
	for range seconds {
		if b.now = b.now.Add(time.Second); size > 0 {
			b.apply(size)
		}
		before := b.store.logSize
		if b.store.Save(b.now) != nil {
			b.failures++
		}
		b.writtenBytes += max(b.store.logSize-before, 0)
	}
}

func TestStoreWritesInProportionToTheRequests(t *testing.T) {
	const seconds, size = 2 * 3600, 300
	for _, stateSize := range []int64{2 << 10, 200 << 10, 64 << 20} {
		b := newStoreHarness(t, stateSize)
		b.run(seconds-7, size)
		require.Less(t, b.writtenBytes, min(seconds*size*13/10, 25*stateSize))
		require.Less(t, b.store.logSize, maxLogToSnapshotRatio*stateSize)
		height := b.height()
		require.NoError(t, b.boot())
		require.InDelta(t, height, b.height(), SavePeriod.Seconds(), "a crash loses only recent blocks")

		b.run(3, size)
		require.NoError(t, b.store.Close())
		require.Equal(t, b.height(), b.snapshotCert.Applied)
		require.NoFileExists(t, b.path+LogSuffix)
	}
}

func TestStoreLeavesRoomForTheNextSnapshot(t *testing.T) {
	b := newStoreHarness(t, 1<<20)
	b.store.freeBytes = func(string) int64 { return 3*b.stateSize/2 - b.store.logSize }
	for range 10 {
		b.run(300, 500)
		require.Greater(t, b.store.freeBytes(b.path), b.stateSize)
	}
}

func TestStoreRecoversThePrefixOfACorruptLog(t *testing.T) {
	b := newStoreHarness(t, 1<<20)
	b.run(2, 1)
	b.run(10, 0)
	first := int(b.store.logSize)
	b.run(2, 1)
	b.run(10, 0)
	log, err := os.ReadFile(b.path + LogSuffix)
	require.NoError(t, err)
	for i := 0; i < len(log); i += 3 {
		flipped := bytes.Clone(log)
		flipped[i] ^= 0x81
		for _, damaged := range [][]byte{log[:i], flipped} {
			require.NoError(t, os.WriteFile(b.path+LogSuffix, damaged, 0o600))
			if err := b.boot(); len(damaged) < len(log) {
				require.NoError(t, err, "a torn record is expected after a crash")
			}
			require.EqualValues(t, 1+2*min(i/first, 1), b.height(), "byte %d", i)
		}
	}
	b.run(1, 1)
	require.NoError(t, b.boot())
	require.EqualValues(t, 4, b.height(), "the log continues after the prefix")

	b.apply(1)
	b.store.unsavedBatch.certificate.Signatures[0][0]++
	b.run(10, 0)
	require.ErrorContains(t, b.boot(), "does not verify")
	require.EqualValues(t, 4, b.height())
}

func TestStoreContinuesAfterAnAdoptedState(t *testing.T) {
	b := newStoreHarness(t, 1<<20)
	b.run(400, 1)
	require.NoError(t, b.machine.Adopt(&smr.Certificate{Applied: 7}, nil))
	b.beforeSnapshot = func() error { b.apply(1); return nil } // this block is in both the snapshot and the log
	b.run(3, 1)
	b.run(10, 0)
	require.NoError(t, b.boot())
	require.EqualValues(t, 11, b.height())
}

func TestStoreBacksOffOnAFullDisk(t *testing.T) {
	b := newStoreHarness(t, 1)
	b.beforeSnapshot = func() error { return syscall.ENOSPC }
	b.run(3*3600, 1)
	require.InDelta(t, 9, b.failures, 1)
	require.Empty(t, b.store.unsavedBatch.requests)
	b.beforeSnapshot = func() error { return nil }
	b.run(3600, 0)
	require.Equal(t, b.height(), b.snapshotCert.Applied)
}

func TestPacerLimitsUrgentWrites(t *testing.T) {
	p, now, writes := Pacer{Period: time.Minute}, time.Now(), 0
	for range 3600 {
		if now = now.Add(time.Second); p.Due(now, true) {
			writes++
		}
	}
	require.LessOrEqual(t, writes, maxEarlyWrites+2*60)
}

type diskFullState struct{ protocols.State }

func (diskFullState) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestScratchBacksOffUntilAFileWorks(t *testing.T) {
	var file protocols.State = diskFullState{hoststate.InMemory()}
	now, failures, data := time.Duration(0), 0, bytes.Repeat([]byte("ab"), maxInMemoryBytes/2)
	s := NewScratch(func() protocols.State { return file }, func(error) { failures++ })
	s.now = func() time.Duration { return now }
	fill := func() (protocols.State, error) {
		state := s.NewState()
		_, err := state.Write(data)
		require.NoError(t, err, "a small state needs no disk")
		_, err = state.Write([]byte("c"))
		return state, err
	}
	for i := range 3 {
		_, err := fill()
		require.ErrorIs(t, err, syscall.ENOSPC)
		now += minDiskPause<<i - 1
		require.False(t, s.CanStore())
		now++
		require.True(t, s.CanStore())
	}
	file = hoststate.InMemory()
	state, err := fill()
	require.NoError(t, err)
	read, err := io.ReadAll(io.NewSectionReader(state, 0, state.Size()))
	require.NoError(t, err)
	require.True(t, bytes.Equal(append(data, 'c'), read))
	require.Equal(t, 3, failures)
	require.Zero(t, s.retryBackoff)
}
