// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// TestBootKinds checks the boot kind and incarnation for each state of the data directory.
func TestBootKinds(t *testing.T) {
	const now = 1_800_000_000
	s := Storage{Dir: filepath.Join(t.TempDir(), "node"), Log: wal.Options{Segment: 64 << 10}}
	boot := func(log bool) protocols.Boot {
		o, err := s.open(now, dataOwner{}, s.Log)
		require.NoError(t, err)
		if log {
			require.NoError(t, o.log.Wait(o.log.Append(wal.Record{Kind: wal.Sync, Body: []byte("x")})))
			require.NoError(t, s.clearDiskLostMarker())
		}
		require.NoError(t, o.close())
		return o.boot
	}
	require.NoError(t, s.Prepare())
	require.Equal(t, protocols.Boot{Kind: protocols.Fresh}, boot(false))
	require.ErrorContains(t, s.Prepare(), "contains the log of a node that has already run")
	require.Equal(t, protocols.Boot{Kind: protocols.Recovered, Incarnation: 1}, boot(false), "it ran, and logged nothing")
	require.Equal(t, protocols.Boot{Kind: protocols.Recovered, Incarnation: 2}, boot(true))

	require.NoError(t, os.RemoveAll(filepath.Join(s.Dir, logDir)))
	require.Equal(t, protocols.Boot{Kind: protocols.Wiped, Incarnation: now}, boot(false), "the log is gone")
	require.Equal(t, protocols.Boot{Kind: protocols.Wiped, Incarnation: now + 1}, boot(true), "no record has become durable since the loss")
	require.Equal(t, protocols.Boot{Kind: protocols.Recovered, Incarnation: now + 2}, boot(false))

	require.NoError(t, os.Remove(filepath.Join(s.Dir, incarnationFile)))
	require.Equal(t, protocols.Boot{Kind: protocols.Recovered, Incarnation: now + 3}, boot(false), "the log also counts incarnations")

	require.NoError(t, os.RemoveAll(s.Dir))
	require.Equal(t, protocols.Boot{Kind: protocols.Wiped, Incarnation: now}, boot(false), "an empty, unprepared directory counts as a lost disk")
}

func TestOneProcessPerDirectory(t *testing.T) {
	s := Storage{Dir: t.TempDir()}
	require.NoError(t, s.Prepare())
	o, err := s.open(1, dataOwner{}, s.Log)
	require.NoError(t, err)
	_, err = s.open(1, dataOwner{}, s.Log)
	require.ErrorContains(t, err, "is in use by another process")
	require.NoError(t, o.close())
}

// TestLostDisk empties the disk of a replica while it is down.
func TestLostDisk(t *testing.T) {
	c := newCluster(t, 4, nil, 8)
	c.storageDir = t.TempDir()
	log := c.captureLog()
	c.startAll()
	d := c.startClients(0, 500, 64)
	c.stop(c.hosts[2])
	require.NoError(t, os.RemoveAll(c.hostConfig(2).Storage.Dir))
	c.start(2)
	d.wait(t)
	require.Contains(t, log.String(), "boot=wiped")
}

// unfitReplica is a replica that cannot recover from its log.
type unfitReplica struct {
	protocols.Node
	calls *atomic.Int32
}

// Start implements protocols.Node.
func (u unfitReplica) Start(env protocols.Env, _ protocols.Boot) {
	env.SetTimer(1, 0, 0)
	env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: "the state at slot 4 cannot be restored"})
}

// Timeout implements protocols.Node.
func (u unfitReplica) Timeout(protocols.Timer) { u.calls.Add(1) }

// TestUnfitLog checks that a replica that reports an incompatible log is stopped before it handles any event.
func TestUnfitLog(t *testing.T) {
	c := newCluster(t, 4, nil)
	c.storageDir = t.TempDir()
	cfg := c.hostConfig(0)
	failed := make(chan error, 1)
	cfg.Failed, cfg.Confirm = func(err error) { failed <- err }, 0
	require.NoError(t, cfg.Storage.Prepare())
	h, err := New(cfg)
	require.NoError(t, err)
	var calls atomic.Int32
	require.NoError(t, h.AddReplica(ReplicaSpec{New: func() []protocols.Node { return []protocols.Node{unfitReplica{calls: &calls}} }}))
	require.NoError(t, h.Start())
	err = <-failed
	require.ErrorAs(t, err, new(*Unfit))
	require.ErrorContains(t, err, "this replica cannot start: the state at slot 4 cannot be restored", "it has no log yet")
	c.stop(h)
	require.Zero(t, calls.Load())
	require.False(t, h.logConfirmed.IsSet(), "the replica must never be allowed to send")
}

// Another owner's data is rejected before anything is written.
func TestDataOfAnotherOwnerIsRejected(t *testing.T) {
	s := Storage{Dir: t.TempDir()}
	require.NoError(t, s.Prepare())
	mine := dataOwner{cluster: 7, member: 2, genesis: protocols.Digest{1}}
	o, err := s.open(1, mine, s.Log)
	require.NoError(t, err)
	require.NoError(t, o.close())
	files := func() map[string]string {
		out := make(map[string]string)
		require.NoError(t, filepath.WalkDir(s.Dir, func(path string, e os.DirEntry, err error) error {
			if err == nil && !e.IsDir() {
				var data []byte
				data, err = os.ReadFile(path)
				out[path] = string(data)
			}
			return err
		}))
		return out
	}
	for _, lose := range []bool{false, true} {
		if lose { // with a corrupt ownerFile, the log identifies the owner
			require.NoError(t, os.WriteFile(filepath.Join(s.Dir, ownerFile), []byte("format 2\nclu"), 0o600))
		}
		before := files()
		for want, other := range map[string]dataOwner{
			"belongs to cluster 7, and this is cluster 8":                                    {8, 2, protocols.Digest{1}},
			"belongs to member 2, and this is member 3":                                      {7, 3, protocols.Digest{1}},
			"genesis 0100000000000000, and this is the ledger with genesis 0200000000000000": {7, 2, protocols.Digest{2}},
		} {
			_, err := s.open(2, other, s.Log)
			require.ErrorAs(t, err, new(*Unfit))
			require.ErrorContains(t, err, want)
			require.Equal(t, before, files())
		}
	}
	o, err = s.open(2, mine, s.Log)
	require.NoError(t, err)
	require.Equal(t, protocols.Recovered, o.boot.Kind)
	require.NoError(t, o.close())
	in, err := readOwner(filepath.Join(s.Dir, ownerFile))
	require.NoError(t, err)
	require.Equal(t, mine, *in, "the corrupt file is rewritten")
}

// A corrupt incarnation number must be ignored, not used as the base for the next incarnation.
func TestCorruptIncarnationIsIgnored(t *testing.T) {
	path := filepath.Join(t.TempDir(), incarnationFile)
	for text, want := range map[string]bool{"12\n": true, string(formatIncarnation(12)): true, "13" + string(formatIncarnation(12))[2:]: false, "1x\n": false} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		n, ok, err := readIncarnation(path)
		require.NoError(t, err)
		require.Equal(t, want, ok, text)
		if ok {
			require.Equal(t, uint32(12), n)
		}
	}
}

// TestFailingDisks fails each replica's disk in turn under load, during a write, a sync or a file creation. The replica
// stops. When it restarts with a working disk, it still has every record that its messages depended on.
func TestFailingDisks(t *testing.T) {
	testenv.Campaign(t)
	c := newCluster(t, 4, map[string]int64{"checkpoint": 8, "snapshot_every": 50}, 4)
	c.storageDir = t.TempDir()
	log := c.captureLog()
	c.startAll()
	d := c.startClients(0, 3000, 512)
	for round, fault := range []struct {
		op  string
		why error
	}{{"write", syscall.ENOSPC}, {"sync", syscall.EIO}, {"create", syscall.ENOSPC}, {"sync", syscall.EIO}, {"write", syscall.EIO}} {
		i := round % c.n
		c.stop(c.hosts[i])
		bad := &disk.Faulty{Disk: disk.Real{}}
		failed := make(chan error, 1)
		c.start(i, func(cfg *Config) {
			cfg.Storage.Log.Disk, cfg.Storage.Log.Segment = bad, 32<<10
			cfg.Failed = func(err error) { failed <- err }
		})
		testenv.Eventually(t, "the log is confirmed", func() bool { return c.hosts[i].logConfirmed.IsSet() })
		bad.Fail(func(op string) error {
			if op == fault.op {
				return fault.why
			}
			return nil
		})
		testenv.Eventually(t, "the replica reports the failure", func() bool {
			select {
			case <-d.allDone: // only a replica under load uses its disk
				d.wait(t)
				c.stop(d.host)
				d = c.startClients(0, 3000, 512)
			default:
			}
			return len(failed) > 0
		})
		require.ErrorIs(t, <-failed, fault.why)
		c.stopFailedHost(c.hosts[i])
		c.start(i)
	}
	d.wait(t)
	require.NotContains(t, log.String(), "boot=wiped", "a write failure must not count as a lost disk")
}

// TestLaterLogIsUnfit checks that a log from a future release causes an Unfit error, because retrying cannot help.
func TestLaterLogIsUnfit(t *testing.T) {
	s := Storage{Dir: t.TempDir()}
	o, err := s.open(1, dataOwner{}, s.Log)
	require.NoError(t, err)
	require.NoError(t, o.close())
	files, err := filepath.Glob(filepath.Join(s.Dir, logDir, "journal", "*.log"))
	require.NoError(t, err)
	data, err := os.ReadFile(files[0])
	require.NoError(t, err)
	data[7]++
	binary.BigEndian.PutUint32(data[24:], crc32.Checksum(data[:24], crc32.MakeTable(crc32.Castagnoli)))
	require.NoError(t, os.WriteFile(files[0], data, 0o600))
	_, err = s.open(2, dataOwner{}, s.Log)
	require.ErrorContains(t, err, "format 3")
	require.ErrorAs(t, err, new(*Unfit))
}

// lateFailingReplica is a replica that fails after a successful start.
type lateFailingReplica struct {
	protocols.Node
	env protocols.Env
}

func (u *lateFailingReplica) Start(env protocols.Env, _ protocols.Boot) {
	u.env = env
	env.SetTimer(1, 0, 0)
}

func (u *lateFailingReplica) Timeout(protocols.Timer) {
	u.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: "a rule is invalid"})
}

func TestUnfitAfterStart(t *testing.T) {
	c := newCluster(t, 4, nil)
	cfg := c.hostConfig(0)
	failed := make(chan error, 1)
	cfg.Failed = func(err error) { failed <- err }
	h, err := New(cfg)
	require.NoError(t, err)
	require.NoError(t, h.AddReplica(ReplicaSpec{New: func() []protocols.Node { return []protocols.Node{new(lateFailingReplica)} }}))
	require.NoError(t, h.Start())
	defer c.stop(h)
	require.ErrorContains(t, <-failed, "this replica cannot continue: a rule is invalid")
}
