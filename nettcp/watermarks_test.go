// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"errors"
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/protocols"
)

// TestOthersRememberThePast lets a replica come back with less than it had, in ways that its own files
// cannot show. The others tell it, and it begins again as one that lost its disk.
func TestOthersRememberThePast(t *testing.T) {
	for name, forget := range map[string]func(t *testing.T, s *Storage, copied string){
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
			c.storage = t.TempDir()
			log := c.logged()
			c.startAll()
			c.drive(0, 50, 16).wait(t)
			c.stop(c.hosts[2])
			s := c.hostConfig(2).Storage
			copied := t.TempDir()
			require.NoError(t, os.CopyFS(copied, os.DirFS(s.Dir)))
			c.start(2)
			c.drive(1, 50, 16).wait(t)
			testenv.Eventually(t, "others know of the log", func() bool {
				return c.hosts[0].marks.of(2).record > 0 && c.hosts[2].confirmed.IsSet()
			})
			// All stop, so that what they remember has to be on their disks.
			for _, h := range c.hosts {
				c.stop(h)
			}
			forget(t, s, copied)
			failed := make(chan error, 8)
			for i := range c.hosts {
				c.start(i, func(cfg *Config) {
					if i == 2 {
						cfg.Failed = func(err error) { failed <- err }
					}
				})
			}
			require.ErrorIs(t, <-failed, errLost)
			require.False(t, c.hosts[2].confirmed.IsSet(), "nothing has left it")
			c.stop(c.hosts[2])
			require.NotContains(t, log.String(), "boot=wiped")
			c.start(2)
			require.Contains(t, log.String(), "boot=wiped")
			c.drive(2, 50, 16).wait(t)
			testenv.Eventually(t, "it takes part", func() bool { return c.hosts[2].confirmed.IsSet() })
		})
	}
}

// TestMarksAreProven shows that nobody can talk a replica out of its past.
func TestMarksAreProven(t *testing.T) {
	var own, other marks
	own.init(7, seed(1))
	other.init(7, seed(2))
	m := mark{life: 1, birth: 2, record: 3}
	m.proof = own.prove(&m)
	require.Equal(t, m.proof, own.prove(&m))
	require.NotEqual(t, m.proof, other.prove(&m))
	again := m
	again.record++
	require.NotEqual(t, m.proof, own.prove(&again))

	own.remember(2, m)
	own.remember(2, mark{life: 1, birth: 2, record: 2})
	require.Equal(t, m, own.of(2))
	written := own.beside()
	require.Nil(t, own.beside(), "nothing is new")
	var back marks
	back.init(7, seed(1))
	back.recall(written)
	require.Equal(t, m, back.of(2))
}

// TestMixedReleases has replicas of neighbouring releases in one cluster, and restarts them one by one.
func TestMixedReleases(t *testing.T) {
	later := func(cfg *Config) { cfg.Speaks = Versions{Speaks.Oldest, Speaks.Newest + 1} }
	c := newCluster(t, 4, nil, 8)
	c.storage = t.TempDir()
	for i := range c.n {
		require.NoError(t, c.hostConfig(protocols.NodeID(i)).Storage.Prepare())
		c.start(i)
	}
	d := c.drive(0, testenv.Size(300, 2000), 64)
	for i := range c.n {
		c.stop(c.hosts[i])
		c.start(i, later)
		testenv.Eventually(t, "it is connected again", func() bool { return c.hosts[i].Connected() == c.n-1 })
	}
	d.wait(t)
}

// greet says hello to a replica as another one that remembers something of it.
func (c *cluster) greet(t *testing.T, to int, from protocols.NodeID, m mark) *stranger {
	s, err := c.meet(to, c.identity(from))
	require.NoError(t, err)
	x := c.helloOf(from, 1)
	x.class, x.genesis, x.remembers = byte(protocols.ClassOrder), protocols.Digest{1}, m
	require.Empty(t, s.hello(x))
	return s
}

// TestProofWhileConfirming shows a replica that its log lacks something while it writes down that enough
// others remember no more. It says nothing then.
func TestProofWhileConfirming(t *testing.T) {
	c := newCluster(t, 4, nil, 1)
	c.storage = t.TempDir()
	require.NoError(t, c.hostConfig(0).Storage.Prepare())
	c.stop(c.start(0))
	d := &disk.Faulty{Disk: disk.Real{}}
	failed := make(chan error, 1)
	h := c.start(0, func(cfg *Config) {
		cfg.Storage.Log.Disk, cfg.Confirm, cfg.Failed = d, 1, func(err error) { failed <- err }
	})
	<-h.begun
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
	c.greet(t, 0, 3, mark{})
	h.log.Flush()
	<-held
	m := mark{record: 1000}
	m.proof = h.marks.prove(&m)
	c.greet(t, 0, 2, m)
	require.ErrorIs(t, <-failed, errLost)
	close(release)
	c.stop(h)
	require.False(t, h.confirmed.IsSet())
}

// TestProofThatComesLate is of a life with the number of the present one, as after an older copy of the
// directory was put back.
func TestProofThatComesLate(t *testing.T) {
	c := newCluster(t, 4, nil, 1)
	c.storage = t.TempDir()
	require.NoError(t, c.hostConfig(0).Storage.Prepare())
	failed := make(chan error, 1)
	h := c.start(0, func(cfg *Config) { cfg.Confirm, cfg.Failed = 1, func(err error) { failed <- err } })
	c.greet(t, 0, 3, mark{})
	testenv.Eventually(t, "it speaks", h.confirmed.IsSet)
	m := mark{birth: h.marks.birth, life: h.marks.life, record: 1 << 30}
	m.proof = h.marks.prove(&m)
	c.greet(t, 0, 2, m)
	require.ErrorIs(t, <-failed, errLost)
}

// TestWaitingConnections come and go from one member while the replica has not heard enough of the others.
func TestWaitingConnections(t *testing.T) {
	c := newCluster(t, 4, nil, 1)
	c.storage = t.TempDir()
	require.NoError(t, c.hostConfig(0).Storage.Prepare())
	h := c.start(0)
	for range 100 {
		require.NoError(t, c.greet(t, 0, 3, mark{}).raw.Close())
	}
	testenv.Eventually(t, "one of them waits", func() bool {
		p := h.others()[3]
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.open <= 1
	})
	require.False(t, h.confirmed.IsSet())
}

// broken is a native replica that cannot open what it stored.
type broken struct{ protocols.Node }

// Start implements protocols.Node.
func (broken) Start(env protocols.Env, _ protocols.Boot) {
	protocols.NativeOf(env).Fail(errors.New("too many open files"))
}

// TestNativeReplicaThatFails does not know how far its log reaches. That others remember how far it did is no
// proof then that something was lost, and the next start finds everything.
func TestNativeReplicaThatFails(t *testing.T) {
	c := newCluster(t, 4, nil, 1)
	c.storage = t.TempDir()
	cfg := c.hostConfig(0)
	require.NoError(t, cfg.Storage.Prepare())
	failed := make(chan error, 2)
	cfg.Confirm, cfg.Failed = 1, func(err error) { failed <- err }
	h, err := New(cfg)
	require.NoError(t, err)
	require.NoError(t, h.AddReplica(ReplicaSpec{New: func() []protocols.Node { return []protocols.Node{broken{}} }}))
	require.NoError(t, h.Start())
	c.hosts[0] = h
	require.ErrorContains(t, <-failed, "too many open files")
	m := mark{birth: h.marks.birth, record: 1000} // of the log of the replica, not of that of the host
	m.proof = h.marks.prove(&m)
	c.greet(t, 0, 3, m)
	select {
	case <-h.heard.enough:
	case err := <-failed:
		require.NoError(t, err)
	}
	c.stop(h)
	require.Empty(t, failed)
	require.False(t, cfg.Storage.has(lostFile))
}
