// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"errors"
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// TestWatermarksDetectLostRecords restarts a replica after data losses that it cannot detect locally. Its peers'
// watermarks reveal the loss, and it restarts as a node that lost its disk.
func TestWatermarksDetectLostRecords(t *testing.T) {
	testenv.Slow(t)
	for name, rollBack := range map[string]func(t *testing.T, s *Storage, copied string){
		"an older copy of its directory": func(t *testing.T, s *Storage, copied string) {
			require.NoError(t, os.RemoveAll(s.Dir))
			require.NoError(t, os.CopyFS(s.Dir, os.DirFS(copied)))
		},
		"a second first start": func(t *testing.T, s *Storage, _ string) {
			require.NoError(t, os.RemoveAll(s.Dir))
			require.NoError(t, s.Prepare())
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 4, nil, 4, 4, 4)
			c.storageDir = t.TempDir()
			log := c.captureLog()
			c.startAll()
			c.startClients(0, 50, 16).wait(t)
			c.stop(c.hosts[2])
			s := c.hostConfig(2).Storage
			copied := t.TempDir()
			require.NoError(t, os.CopyFS(copied, os.DirFS(s.Dir)))
			c.start(2)
			c.startClients(1, 50, 16).wait(t)
			testenv.Eventually(t, "a peer has stored a watermark", func() bool {
				return c.hosts[0].watermarks.watermarkOf(2).durableLSN > 0 && c.hosts[2].logConfirmed.IsSet()
			})
			// Stop all replicas, so that the watermarks must come from their disks.
			for _, h := range c.hosts {
				c.stop(h)
			}
			rollBack(t, s, copied)
			failed := make(chan error, 8)
			for i := range c.hosts {
				c.start(i, func(cfg *Config) {
					if i == 2 {
						cfg.Failed = func(err error) { failed <- err }
					}
				})
			}
			require.ErrorIs(t, <-failed, errRecordsLost)
			require.False(t, c.hosts[2].logConfirmed.IsSet(), "the replica must not be allowed to send")
			c.stop(c.hosts[2])
			require.NotContains(t, log.String(), "boot=wiped")
			c.start(2)
			require.Contains(t, log.String(), "boot=wiped")
			c.startClients(2, 50, 16).wait(t)
			testenv.Eventually(t, "the log is confirmed", func() bool { return c.hosts[2].logConfirmed.IsSet() })
		})
	}
}

// A peer must not be able to forge a watermark, which would make a replica discard its log.
func TestWatermarksAreAuthenticated(t *testing.T) {
	var own, other watermarks
	own.init(7, seedOf(1))
	other.init(7, seedOf(2))
	m := watermark{incarnation: 1, generation: 2, durableLSN: 3}
	m.mac = own.computeMAC(&m)
	require.Equal(t, m.mac, own.computeMAC(&m))
	require.NotEqual(t, m.mac, other.computeMAC(&m))
	again := m
	again.durableLSN++
	require.NotEqual(t, m.mac, own.computeMAC(&again))

	own.updatePeer(2, m)
	own.updatePeer(2, watermark{incarnation: 1, generation: 2, durableLSN: 2})
	require.Equal(t, m, own.watermarkOf(2))
	written := own.encodeIfDirty()
	require.Nil(t, own.encodeIfDirty(), "nothing is new")
	var back watermarks
	back.init(7, seedOf(1))
	back.restore(written)
	require.Equal(t, m, back.watermarkOf(2))
}

// TestMixedReleases performs a rolling upgrade, during which replicas of adjacent releases share a cluster.
func TestMixedReleases(t *testing.T) {
	later := func(cfg *Config) { cfg.Speaks = Versions{Speaks.Oldest, Speaks.Newest + 1} }
	c := newCluster(t, 4, nil, 8)
	c.storageDir = t.TempDir()
	for i := range c.n {
		require.NoError(t, c.hostConfig(protocols.NodeID(i)).Storage.Prepare())
		c.start(i)
	}
	d := c.startClients(0, testenv.Size(300, 2000), 64)
	for i := range c.n {
		c.stop(c.hosts[i])
		c.start(i, later)
		testenv.Eventually(t, "it is connected again", func() bool { return c.hosts[i].Connected() == c.n-1 })
	}
	d.wait(t)
}

// reportWatermark connects to one replica with the identity of another, and sends a hello with watermark m.
func (c *cluster) reportWatermark(t *testing.T, to int, from protocols.NodeID, m watermark) *manualPeer {
	s, err := c.dialManually(to, c.identity(from))
	require.NoError(t, err)
	x := c.helloOf(from, 1)
	x.class, x.genesis, x.receiverWatermark = byte(protocols.ClassOrder), protocols.Digest{1}, m
	require.Empty(t, s.sendHello(x))
	return s
}

// A peer's watermark reveals lost records at the last moment, while the replica is already syncing the record that
// marks its log as complete. The replica must not start sending.
func TestLossProvenDuringConfirmation(t *testing.T) {
	c := newCluster(t, 4, nil, 1)
	c.storageDir = t.TempDir()
	require.NoError(t, c.hostConfig(0).Storage.Prepare())
	c.stop(c.start(0))
	d := &disk.Faulty{Disk: disk.Real{}}
	failed := make(chan error, 1)
	h := c.start(0, func(cfg *Config) {
		cfg.Storage.Log.Disk, cfg.Confirm, cfg.Failed = d, 1, func(err error) { failed <- err }
	})
	<-h.replicaStarted
	held, release := make(chan struct{}), make(chan struct{})
	var once sync.Once
	d.Fail(func(op string) error {
		if op == "sync" {
			once.Do(func() {
				close(held)
				<-release
			})
		}
		return nil
	})
	c.reportWatermark(t, 0, 3, watermark{})
	h.log.Flush()
	<-held
	m := watermark{durableLSN: 1000}
	m.mac = h.watermarks.computeMAC(&m)
	c.reportWatermark(t, 0, 2, m)
	require.ErrorIs(t, <-failed, errRecordsLost)
	close(release)
	c.stop(h)
	require.False(t, h.logConfirmed.IsSet())
}

// A peer's watermark reveals lost records after the log was confirmed as complete. The watermark has the current
// incarnation number, which can happen after an older copy of the directory was restored.
func TestLossProvenAfterConfirmation(t *testing.T) {
	c := newCluster(t, 4, nil, 1)
	c.storageDir = t.TempDir()
	require.NoError(t, c.hostConfig(0).Storage.Prepare())
	failed := make(chan error, 1)
	h := c.start(0, func(cfg *Config) { cfg.Confirm, cfg.Failed = 1, func(err error) { failed <- err } })
	c.reportWatermark(t, 0, 3, watermark{})
	testenv.Eventually(t, "the log is confirmed", h.logConfirmed.IsSet)
	m := watermark{generation: h.watermarks.generation, incarnation: h.watermarks.incarnation, durableLSN: 1 << 30}
	m.mac = h.watermarks.computeMAC(&m)
	c.reportWatermark(t, 0, 2, m)
	require.ErrorIs(t, <-failed, errRecordsLost)
}

// TestWaitingConnections opens and closes many connections from one member while the replica's log is unconfirmed.
func TestWaitingConnections(t *testing.T) {
	c := newCluster(t, 4, nil, 1)
	c.storageDir = t.TempDir()
	require.NoError(t, c.hostConfig(0).Storage.Prepare())
	h := c.start(0)
	for range 100 {
		require.NoError(t, c.reportWatermark(t, 0, 3, watermark{}).raw.Close())
	}
	testenv.Eventually(t, "at most one connection waits", func() bool {
		p := h.replicaPeers()[3]
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.inboundConnCount <= 1
	})
	require.False(t, h.logConfirmed.IsSet())
}

// failingNativeReplica is a native replica that cannot open its stored data.
type failingNativeReplica struct{ protocols.Node }

// Start implements protocols.Node.
func (failingNativeReplica) Start(env protocols.Env, _ protocols.Boot) {
	protocols.NativeOf(env).Fail(errors.New("too many open files"))
}

// A native replica that fails to start has no known log position. A peer's watermark then proves no loss, and the data
// must remain for the next start.
func TestNativeReplicaThatFails(t *testing.T) {
	c := newCluster(t, 4, nil, 1)
	c.storageDir = t.TempDir()
	cfg := c.hostConfig(0)
	require.NoError(t, cfg.Storage.Prepare())
	failed := make(chan error, 2)
	cfg.Confirm, cfg.Failed = 1, func(err error) { failed <- err }
	h, err := New(cfg)
	require.NoError(t, err)
	require.NoError(t, h.AddReplica(ReplicaSpec{New: func() []protocols.Node { return []protocols.Node{failingNativeReplica{}} }}))
	require.NoError(t, h.Start())
	c.hosts[0] = h
	require.ErrorContains(t, <-failed, "too many open files")
	m := watermark{generation: h.watermarks.generation, durableLSN: 1000} // refers to the native log, not the host's log
	m.mac = h.watermarks.computeMAC(&m)
	c.reportWatermark(t, 0, 3, m)
	select {
	case <-h.watermarkReports.enoughReported:
	case err := <-failed:
		require.NoError(t, err)
	}
	c.stop(h)
	require.Empty(t, failed)
	require.False(t, cfg.Storage.hasFile(diskLostFile))
}
