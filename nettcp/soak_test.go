// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"crypto/ed25519"
	"crypto/x509"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// TestSoakForASimulatedMonth runs a cluster under load for thirty simulated days, each lasting a few hundred requests.
// Certificates are valid for a week and are renewed, by a new CA in the second half. Connections rotate constantly.
// Clocks drift, and one board always boots in 1970. Boards restart, lose their disks, and are replaced until no
// original member is left. Every request must be answered, and memory and disk usage must stay bounded.
func TestSoakForASimulatedMonth(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow, and other tests cover each fault separately")
	}
	const (
		day     = 24 * time.Hour
		week    = 7 * day
		days    = 30
		eachDay = 400 // minimum number of requests per simulated day
	)
	c := newCluster(t, 4, map[string]int64{"checkpoint": 16, "snapshot_every": 256}, 4, 1)
	c.storageDir = t.TempDir()
	members := c.enableReconfiguration()
	start := time.Now()
	var today atomic.Int64
	date := func() time.Time { return time.Now().Add(time.Duration(today.Load()) * day) }
	authority, err := NewAuthorityBetween("first", start.Add(-time.Hour), start.Add(days*day))
	require.NoError(t, err)
	trusted := []*x509.Certificate{authority.Certificate}
	certify := func(id protocols.NodeID) *Identity {
		key := TLSKey(seedOf(id))
		x, err := authority.IssueBetween(id, [32]byte(key.Public().(ed25519.PublicKey)), start.Add(-time.Hour), date().Add(week))
		require.NoError(t, err)
		x.Seed, x.Certificate.PrivateKey = seedOf(id), key
		return x
	}
	x := &progressTracker{heights: make(map[protocols.NodeID]uint64), views: make(map[protocols.NodeID]uint64)}
	config := func(cfg *Config) {
		id := cfg.Identity.First
		cfg.Identity, cfg.Since = certify(id), start
		known := *cfg.Directory
		known.Authority, known.Authorities = trusted[0], trusted[1:]
		cfg.Directory = &known
		cfg.Limits.Life, cfg.Limits.Stay = time.Second, 2*time.Second
		if cfg.Storage != nil {
			cfg.Storage.Log.Segment, cfg.Storage.Log.Garbage = 64<<10, 256<<10
		}
		switch began := time.Now(); id % 4 {
		case 1: // this machine has no clock battery
			cfg.Clock = func() time.Time { return time.Unix(0, 0).Add(time.Since(began)) }
		case 2: // this machine's clock gains ten seconds a day
			cfg.Clock = func() time.Time { return date().Add(time.Duration(today.Load()) * 10 * time.Second) }
		default:
			cfg.Clock = date
		}
		if id.IsReplica() {
			x.observe(cfg)
		}
	}
	c.configureClients = config
	for i := range c.n {
		require.NoError(t, c.hostConfig(protocols.NodeID(i)).Storage.Prepare())
	}
	begin := func(i int) { // avoids cluster.start, which retains every stopped host until the test ends
		cfg := c.hostConfig(protocols.NodeID(i))
		config(&cfg)
		h, err := New(cfg)
		require.NoError(t, err)
		require.NoError(t, h.AddReplica(ReplicaSpec{New: func() []protocols.Node { return c.entry.NewReplica(c.config(cfg.Identity.First)) }}))
		require.NoError(t, h.Start())
		c.hosts[i%c.n] = h
	}
	for i := range c.n {
		begin(i)
	}
	numberOf := func(board int) protocols.NodeID { return c.hosts[board].cfg.Identity.First }
	lowest := func() uint64 { return slices.Min(x.heightsOf(c.hosts)) }
	t.Cleanup(func() {
		for _, h := range c.hosts {
			c.stop(h)
		}
	})
	var answered, failed atomic.Int64
	d := c.startClients(0, 1<<30, 200, func(s *ClientsSpec) {
		s.Record = func(s protocols.Sample) {
			if answered.Add(1); s.Outcome != protocols.Done {
				failed.Add(1)
			}
		}
	})
	renew := func() {
		for _, h := range append(slices.Clone(c.hosts), d.host) {
			own, err := x509.ParseCertificate(certify(h.cfg.Identity.First).Certificate.Certificate[0])
			require.NoError(t, err)
			require.NoError(t, h.Renew(own, trusted))
		}
	}
	var memory, disk []int
	for n := range days {
		today.Store(int64(n))
		board := n / 4 % c.n
		switch {
		case n == days/2:
			next, err := NewAuthorityBetween("second", start.Add(-time.Hour), start.Add(5*days*day))
			require.NoError(t, err)
			trusted = append(slices.Clone(trusted), next.Certificate)
			renew() // all hosts trust the new CA before any host uses it
			authority = next
			renew()
		case n == days/2+3:
			trusted = trusted[1:]
			renew()
		case n%4 == 3:
			renew()
		case n%4 == 1:
			c.stop(c.hosts[board])
			if n%12 == 1 {
				require.NoError(t, os.RemoveAll(c.hostConfig(numberOf(board)).Storage.Dir))
			}
			begin(int(numberOf(board)))
		case n%4 == 0: // the oldest machine dies, and a new machine takes its place
			dead, next := numberOf(board), protocols.NodeID(len(c.dir.Replicas))
			c.stop(c.hosts[board])
			require.NoError(t, os.RemoveAll(c.hostConfig(dead).Storage.Dir))
			m, err := MemberOf(next, 1, c.freeAddress(), seedOf(next))
			require.NoError(t, err)
			c.dir.Replicas = append(c.dir.Replicas, m)
			require.NoError(t, c.hostConfig(next).Storage.Prepare())
			begin(int(next))
			members.replace(dead)
		}
		least, from := answered.Load()+eachDay, slices.Max(x.heightsOf(c.hosts))
		testenv.Eventually(t, "a day is over", func() bool { return answered.Load() >= least && lowest() > from })

		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		size := 0
		require.NoError(t, filepath.WalkDir(c.storageDir, func(_ string, f fs.DirEntry, err error) error {
			if i, e := f.Info(); err == nil && e == nil { // files may be deleted during the walk
				size += int(i.Size())
			}
			return nil
		}))
		memory, disk = append(memory, int(m.HeapAlloc)), append(disk, size)
	}
	var dialled []protocols.NodeID
	for _, p := range c.hosts[0].replicaPeers() {
		if p != nil && p.membership.Load() != peerRemoved {
			dialled = append(dialled, p.member.First)
		}
	}
	require.Equal(t, []protocols.NodeID{4, 5, 6, 7, 9, 10, 11}, dialled, "replica 8 tracks the members and the last four departed replicas")
	require.Zero(t, failed.Load(), "of %d requests", answered.Load())
	t.Logf("%d requests; MB in memory: %d, on disks: %d", answered.Load(), toMegabytes(memory), toMegabytes(disk))
	for _, series := range [][]int{memory, disk} {
		require.Less(t, slices.Max(series[2*days/3:]), 2*slices.Max(series[:days/3]), "usage keeps growing: %v", series)
	}
}

func toMegabytes(bytes []int) (mega []int) {
	for _, b := range bytes {
		mega = append(mega, b/1e6)
	}
	return mega
}

// heightsOf returns the heights of the given replicas.
func (x *progressTracker) heightsOf(hosts []*Host) (list []uint64) {
	for _, h := range hosts {
		list = append(list, x.heightOf(h.cfg.Identity.First))
	}
	return list
}

// reconfigurer changes a cluster's membership through its second client process.
type reconfigurer struct {
	*cluster
	adminKey   [32]byte // the administrator's private key
	epochLinks atomic.Pointer[[]epoch.Link]
	answer     chan []byte
}

// enableReconfiguration makes the cluster reconfigurable. Call it before starting the cluster.
func (c *cluster) enableReconfiguration() *reconfigurer {
	x := &reconfigurer{cluster: c, adminKey: [32]byte{1}, answer: make(chan []byte, 1)}
	x.epochLinks.Store(new([]epoch.Link))
	var founders []epoch.Member
	for i := range c.n {
		founders = append(founders, x.member(protocols.NodeID(i)))
	}
	first := epoch.Founding(protocols.Byzantine, founders, c.f, 1, []protocols.Digest{auth.RealApp().Public(x.adminKey)})
	var err error
	c.entry, err = epoch.Of(c.entry, first, epoch.Options{
		Known:  func() []epoch.Link { return *x.epochLinks.Load() },
		Beside: func(client protocols.NodeID) protocols.NodeID { return client },
	})
	require.NoError(c.t, err)
	return x
}

func (x *reconfigurer) member(id protocols.NodeID) epoch.Member {
	m := &x.dir.Replicas[id]
	return epoch.Member{ID: id, Address: m.Address, TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree}
}

// replace removes the oldest member and adds the directory's last replica.
func (x *reconfigurer) replace(oldest protocols.NodeID) {
	plan := &epoch.Plan{F: -1, Lead: protocols.Nobody, Remove: []protocols.NodeID{oldest}}
	for id := oldest + 1; int(id) < len(x.dir.Replicas); id++ {
		plan.Add = append(plan.Add, x.member(id))
	}
	self := x.dir.Clients[1].First
	cfg := x.hostConfig(self)
	directory := *cfg.Directory
	for _, m := range plan.Add {
		directory.Current = append(directory.Current, m.ID)
	}
	cfg.Directory = &directory
	cfg.Identity.Dir = x.storageDir // gives each incarnation its own timestamps
	h, err := New(cfg)
	require.NoError(x.t, err)
	o := epoch.Operate(x.entry.NewClient(x.config(self)))
	o.Plan = func(uint64) *epoch.Plan { return plan }
	o.Approve = func(message []byte) []epoch.Approval {
		signature := auth.RealApp().Sign(x.adminKey, message)
		return []epoch.Approval{{Signature: signature[:]}}
	}
	require.NoError(x.t, h.AddClients(ClientsSpec{
		First: self, Count: 1, New: func(protocols.NodeID) protocols.Client { return o },
		OnComplete: func(_ protocols.Time, _ protocols.NodeID, c protocols.Completion) { x.answer <- c.Result },
	}))
	require.NoError(x.t, h.Start())
	h.Do(self, func(env protocols.LoadEnv) { env.Invoke(0, 0, nil) })
	testenv.Eventually(x.t, "the members change", func() bool { return len(x.answer) > 0 })
	x.stop(h)
	require.NoError(x.t, epoch.Verdict(<-x.answer))
	links := o.Links()
	x.epochLinks.Store(&links)
}
