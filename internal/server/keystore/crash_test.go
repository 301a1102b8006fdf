// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// memFile is a file that can lose unsynced sectors.
type memFile struct {
	pageCacheData, durable []byte
	onWrite                func()
	onSync                 func() error
}

func fileOf(data []byte) *memFile {
	return &memFile{pageCacheData: bytes.Clone(data), durable: bytes.Clone(data)}
}

func (f *memFile) ReadAt(b []byte, at int64) (int, error) {
	return bytes.NewReader(f.pageCacheData).ReadAt(b, at)
}

func (f *memFile) WriteAt(b []byte, at int64) (int, error) {
	f.pageCacheData = append(f.pageCacheData, make([]byte, max(0, int(at)+len(b)-len(f.pageCacheData)))...)
	copy(f.pageCacheData[at:], b)
	if f.onWrite != nil {
		f.onWrite()
	}
	return len(b), nil
}

func (f *memFile) Sync() error {
	if f.onSync != nil {
		if err := f.onSync(); err != nil {
			return err
		}
	}
	f.durable = append(f.durable[:0], f.pageCacheData...)
	return nil
}

func (f *memFile) Close() error { return nil }

func (f *memFile) afterKill() *memFile {
	return &memFile{pageCacheData: bytes.Clone(f.pageCacheData), durable: bytes.Clone(f.durable)}
}

func (f *memFile) afterPowerCut(rng *rand.Rand) *memFile {
	after := memFile{pageCacheData: bytes.Clone(f.durable)}
	for at := rootOffset; at < len(f.pageCacheData); at += sectorSize {
		if rng.IntN(3) > 0 {
			_, _ = after.WriteAt(f.pageCacheData[at:min(at+sectorSize, len(f.pageCacheData))], int64(at))
		}
	}
	return fileOf(after.pageCacheData)
}

// smallStore returns an in-memory store with a tiny journal and tiny blocks, so that tests often hit checkpoints and
// block boundaries.
func smallStore(t testing.TB, maxBytes uint64) (*Store, *memFile) {
	f := new(memFile)
	s, err := create(Config{Path: "small", Retention: time.Hour, MaxBytes: maxBytes}, f,
		layout{Cluster: 7, Client: 9, JournalSize: 4 * pageSize, BlockSize: sectorSize})
	require.NoError(t, err)
	require.NoError(t, s.checkpoint())
	return s, f
}

// model is the expected content of a store.
type model struct {
	pending  map[protocols.NodeID]Request
	finished []entry
}

func (m model) clone() model { return model{maps.Clone(m.pending), slices.Clone(m.finished)} }

func (m model) get(name string) *Record {
	for _, r := range m.pending {
		for _, k := range r.Keys {
			if k.Name == name {
				return &Record{Digest: k.Digest, Pending: true}
			}
		}
	}
	if i := slices.IndexFunc(m.finished, func(e entry) bool { return e.key == name }); i >= 0 {
		return &m.finished[i].Record
	}
	return nil
}

func (m *model) makeRoom(c Config, now time.Time) error {
	for ; ; m.finished = m.finished[1:] {
		size := 0
		for _, e := range m.finished {
			size += len(e.encode(0)) + keyOverheadBytes
		}
		if uint64(size) < c.MaxBytes {
			return nil
		} else if now.Sub(time.Unix(0, m.finished[0].finishedAt)) < c.Retention {
			return ErrFull
		}
	}
}

const modelKeys = 24

func (m model) matches(t *testing.T, s *Store) bool {
	for i := range modelKeys {
		if name := fmt.Sprint(i); !reflect.DeepEqual(m.get(name), get(t, s, name)) {
			return false
		}
	}
	pending := make(map[protocols.NodeID]Request)
	for _, r := range s.Pending() {
		pending[r.ID.Client] = r
	}
	return reflect.DeepEqual(m.pending, pending)
}

// crashRun simulates a kill and a power cut after every write, and checks that the model allows the recovered state.
type crashRun struct {
	t                 *testing.T
	rng               *rand.Rand
	store             *Store
	current           model
	recoverableModels []model  // the last synced state and all later ones
	crashedFile       *memFile // one of the files that the current step could have left
}

func (r *crashRun) load(f *memFile, allowed []model) (*Store, model) {
	s, err := load(r.store.config, f)
	require.NoError(r.t, err)
	i := slices.IndexFunc(allowed, func(m model) bool { return m.matches(r.t, s) })
	require.NotEqual(r.t, -1, i, "the recovered state is not allowed")
	return s, allowed[i]
}

func (r *crashRun) restart(f *memFile) {
	r.store, r.current = r.load(f, r.recoverableModels)
	r.recoverableModels = []model{r.current.clone()}
	f.onWrite = func() {
		killed, cut := f.afterKill(), f.afterPowerCut(r.rng)
		r.crashedFile = []*memFile{r.crashedFile, killed.afterKill(), cut}[r.rng.IntN(3)]
		r.load(killed, r.recoverableModels[max(0, len(r.recoverableModels)-2):])
		r.load(cut, r.recoverableModels)
	}
	require.NoError(r.t, r.store.checkpoint())
}

func (r *crashRun) randomBytes(limit int) []byte {
	return bytes.Repeat([]byte{byte(r.rng.Uint32())}, 1+r.rng.IntN(limit)>>r.rng.IntN(8))
}

func (r *crashRun) begin(id protocols.RequestKey, now time.Time) {
	request := Request{ID: id, Op: r.randomBytes(6000), Count: 4}
	for position, i := range r.rng.Perm(modelKeys)[:request.Count] {
		require.Equal(r.t, r.current.makeRoom(r.store.config, now), r.store.MakeRoom(now))
		if name := fmt.Sprint(i); r.current.get(name) == nil {
			request.Keys = append(request.Keys, Key{name, [32]byte{byte(id.Timestamp)}, position})
		}
	}
	r.current.pending[id.Client] = request
	r.recoverableModels = append(r.recoverableModels, r.current.clone())
	require.NoError(r.t, r.store.Begin(request))
}

func (r *crashRun) finish(request Request, now time.Time) {
	var outcomes []Outcome
	for _, k := range request.Keys {
		o := []Outcome{{Lost: true}, {NotExecuted: true}, {Result: r.randomBytes(2000)}}[min(2, r.rng.IntN(6))]
		if outcomes = append(outcomes, o); !o.NotExecuted {
			record := Record{Digest: k.Digest, Lost: o.Lost, Result: o.Result}
			r.current.finished = append(r.current.finished, entry{record, k.Name, request.ID, now.UnixNano()})
		}
	}
	delete(r.current.pending, request.ID.Client)
	r.recoverableModels = append(r.recoverableModels, r.current.clone())
	require.NoError(r.t, r.store.Finish(request.ID, outcomes, now))
}

func (r *crashRun) step(n int) {
	now, client := baseTime.Add(time.Duration(n)*7*time.Minute), protocols.NodeID(r.rng.IntN(4))
	request, pending := r.current.pending[client]
	synced := !pending || r.rng.IntN(5) == 0
	r.crashedFile = nil
	if !pending {
		r.begin(protocols.RequestKey{Client: client, Timestamp: uint64(n + 1)}, now)
	} else if r.finish(request, now); synced {
		require.NoError(r.t, r.store.Sync())
	}
	require.True(r.t, r.current.matches(r.t, r.store))
	if r.crashedFile != nil && r.rng.IntN(8) == 0 {
		r.restart(r.crashedFile)
	} else if synced {
		r.recoverableModels = r.recoverableModels[len(r.recoverableModels)-1:]
	}
}

func TestStoreMatchesModelWithCrashesAtEveryWrite(t *testing.T) {
	testenv.Slow(t)
	seeds := 3
	if testenv.IsLong() {
		seeds = 60
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s, f := smallStore(t, 2500)
			r := crashRun{t: t, rng: rand.New(rand.NewPCG(uint64(seed), 0)), store: s}
			r.recoverableModels = []model{{pending: make(map[protocols.NodeID]Request)}}
			r.restart(f)
			for n := range 120 {
				r.step(n)
			}
		})
	}
}
