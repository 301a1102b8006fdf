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

// TestAMonth has a cluster under load for thirty days, each of which lasts as long as the cluster needs for some requests. Certificates are good for
// a week and are renewed, by another authority from the middle on; connections are replaced all the time; clocks drift, and one board begins with the year 1970
// whenever it starts; boards restart, lose their disks, and are replaced until no founder is left. Every request is answered, and neither memory nor disks fill up.
func TestAMonth(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("long, and other tests do each of these things")
	}
	const (
		day     = 24 * time.Hour
		week    = 7 * day
		days    = 30
		eachDay = 400 // requests at least
	)
	c := newCluster(t, 4, map[string]int64{"checkpoint": 16, "snapshot_every": 256}, 4, 1)
	c.storage = t.TempDir()
	members := c.changing()
	start := time.Now()
	var today atomic.Int64
	date := func() time.Time { return time.Now().Add(time.Duration(today.Load()) * day) }
	authority, err := NewAuthorityBetween("first", start.Add(-time.Hour), start.Add(days*day))
	require.NoError(t, err)
	trusted := []*x509.Certificate{authority.Certificate}
	certify := func(id protocols.NodeID) *Identity {
		key := TLSKey(seed(id))
		x, err := authority.IssueBetween(id, [32]byte(key.Public().(ed25519.PublicKey)), start.Add(-time.Hour), date().Add(week))
		require.NoError(t, err)
		x.Seed, x.Certificate.PrivateKey = seed(id), key
		return x
	}
	x := &heights{at: make(map[protocols.NodeID]uint64), views: make(map[protocols.NodeID]uint64)}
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
		case 1: // it has no battery
			cfg.Clock = func() time.Time { return time.Unix(0, 0).Add(time.Since(began)) }
		case 2: // ten seconds a day
			cfg.Clock = func() time.Time { return date().Add(time.Duration(today.Load()) * 10 * time.Second) }
		default:
			cfg.Clock = date
		}
		if id.IsReplica() {
			x.observe(cfg)
		}
	}
	c.ofClients = config
	for i := range c.n {
		require.NoError(t, c.hostConfig(protocols.NodeID(i)).Storage.Prepare())
	}
	begin := func(i int) { // cluster.start would keep every life of a host until the end of the test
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
	lowest := func() uint64 { return slices.Min(x.among(c.hosts)) }
	t.Cleanup(func() {
		for _, h := range c.hosts {
			c.stop(h)
		}
	})
	var answered, failed atomic.Int64
	d := c.drive(0, 1<<30, 200, func(s *ClientsSpec) {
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
			renew() // all know it before anybody uses it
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
		case n%4 == 0: // the oldest board dies, and a new one takes its place
			dead, next := numberOf(board), protocols.NodeID(len(c.dir.Replicas))
			c.stop(c.hosts[board])
			require.NoError(t, os.RemoveAll(c.hostConfig(dead).Storage.Dir))
			m, err := MemberOf(next, 1, c.address(), seed(next))
			require.NoError(t, err)
			c.dir.Replicas = append(c.dir.Replicas, m)
			require.NoError(t, c.hostConfig(next).Storage.Prepare())
			begin(int(next))
			members.replace(dead)
		}
		least, from := answered.Load()+eachDay, slices.Max(x.among(c.hosts))
		testenv.Eventually(t, "a day is over", func() bool { return answered.Load() >= least && lowest() > from })

		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		size := 0
		require.NoError(t, filepath.WalkDir(c.storage, func(_ string, f fs.DirEntry, err error) error {
			if i, e := f.Info(); err == nil && e == nil { // files go while this looks
				size += int(i.Size())
			}
			return nil
		}))
		memory, disk = append(memory, int(m.HeapAlloc)), append(disk, size)
	}
	var dialled []protocols.NodeID
	for _, p := range c.hosts[0].others() {
		if p != nil && p.standing.Load() != forgotten {
			dialled = append(dialled, p.member.First)
		}
	}
	require.Equal(t, []protocols.NodeID{4, 5, 6, 7, 9, 10, 11}, dialled, "replica 8 minds the members, and the last four that left")
	require.Zero(t, failed.Load(), "of %d requests", answered.Load())
	t.Logf("%d requests; MB in memory: %d, on disks: %d", answered.Load(), scaled(memory), scaled(disk))
	for _, series := range [][]int{memory, disk} {
		require.Less(t, slices.Max(series[2*days/3:]), 2*slices.Max(series[:days/3]), "it grows: %v", series)
	}
}

func scaled(bytes []int) (mega []int) {
	for _, b := range bytes {
		mega = append(mega, b/1e6)
	}
	return mega
}

// among returns how far some replicas are.
func (x *heights) among(hosts []*Host) (list []uint64) {
	for _, h := range hosts {
		list = append(list, x.of(h.cfg.Identity.First))
	}
	return list
}

// turnover changes the members of a cluster, by its second process of clients.
type turnover struct {
	*cluster
	secret [32]byte // of the administrator
	links  atomic.Pointer[[]epoch.Link]
	answer chan []byte
}

// changing lets the members of a cluster change that has not started yet.
func (c *cluster) changing() *turnover {
	x := &turnover{cluster: c, secret: [32]byte{1}, answer: make(chan []byte, 1)}
	x.links.Store(new([]epoch.Link))
	var founders []epoch.Member
	for i := range c.n {
		founders = append(founders, x.member(protocols.NodeID(i)))
	}
	first := epoch.Founding(protocols.Byzantine, founders, c.f, 1, []protocols.Digest{auth.RealApp().Public(x.secret)})
	var err error
	c.entry, err = epoch.Of(c.entry, first, epoch.Options{
		Known:  func() []epoch.Link { return *x.links.Load() },
		Beside: func(client protocols.NodeID) protocols.NodeID { return client },
	})
	require.NoError(c.t, err)
	return x
}

func (x *turnover) member(id protocols.NodeID) epoch.Member {
	m := &x.dir.Replicas[id]
	return epoch.Member{ID: id, Address: m.Address, TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree}
}

// replace has the oldest member leave, and the last replica of the directory join.
func (x *turnover) replace(oldest protocols.NodeID) {
	plan := &epoch.Plan{F: -1, Lead: protocols.Nobody, Remove: []protocols.NodeID{oldest}}
	for id := oldest + 1; int(id) < len(x.dir.Replicas); id++ {
		plan.Add = append(plan.Add, x.member(id))
	}
	self := x.dir.Clients[1].First
	cfg := x.hostConfig(self)
	cfg.Identity.Dir = x.storage // each life has timestamps of its own
	h, err := New(cfg)
	require.NoError(x.t, err)
	o := epoch.Operate(x.entry.NewClient(x.config(self)))
	o.Plan = func(uint64) *epoch.Plan { return plan }
	o.Approve = func(message []byte) []epoch.Approval {
		signature := auth.RealApp().Sign(x.secret, message)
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
	x.links.Store(&links)
}
