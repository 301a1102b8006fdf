// SPDX-License-Identifier: Apache-2.0

package native

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftwal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/raft/native/internal/nosync"
)

// Sizes of what the library keeps on disk: of a segment of the log, allocated in advance,
// and how many snapshots there are.
const (
	segmentSize = 8 << 20
	snapshots   = 2
)

// rpcTimeout is how long the transport waits for an answer.
const rpcTimeout = 10 * time.Second

// library is the library and all that runs beside the lane.
type library struct {
	host  protocols.NativeHost
	self  raft.ServerID
	raft  *raft.Raft
	trans *transport
	files []io.Closer

	requests chan []byte // to the library; as many as the window fit
	joins    chan join
	stop     chan struct{}
	gone     chan struct{} // the library has stopped
	running  sync.WaitGroup
}

type join struct {
	id   protocols.NodeID
	life uint64
}

// hcLogger has the library write into the log of the process.
func hcLogger(host protocols.NativeHost) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Name: "raft", Level: hclog.Warn, Output: lines{host}, DisableTime: true})
}

// settings are those of the library. The bounds of the options keep them within its own.
func settings(o protocols.Options, self raft.ServerID, logger hclog.Logger) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = self, logger
	conf.HeartbeatTimeout, conf.ElectionTimeout = o.Duration("election_timeout"), o.Duration("election_timeout")
	conf.LeaderLeaseTimeout = o.Duration("election_timeout") / 2
	conf.CommitTimeout, conf.MaxAppendEntries, conf.BatchApplyCh = o.Duration("commit_timeout"), o.Int("max_append_entries"), o.Bool("batch_apply")
	conf.SnapshotInterval, conf.SnapshotThreshold, conf.TrailingLogs = o.Duration("snapshot_interval"), uint64(o.Int("snapshot_every")), uint64(o.Int("trailing_logs"))
	conf.NoSnapshotRestoreOnStart, conf.NoLegacyTelemetry = true, true
	return conf
}

// start starts the library with what is on the disk, as the server of this life.
func start(c *protocols.Config, host protocols.NativeHost, d *folder, life uint64) (lib *library, err error) {
	o := c.Options
	lib = &library{
		host: host, self: serverID(c.Self, life), requests: make(chan []byte, o.Int("window")), joins: make(chan join, c.N), stop: make(chan struct{}), gone: make(chan struct{}),
	}
	defer func() {
		if err != nil {
			lib.close()
		}
	}()
	logger := hcLogger(host)
	conf := settings(o, lib.self, logger)
	logs, stable, snaps, err := lib.stores(d, life, min(4*conf.MaxAppendEntries, int(conf.TrailingLogs)+1), logger)
	if err != nil {
		return lib, err
	}
	if err := stable.Set(keyServer, []byte(lib.self)); err != nil { // before it promises anything
		return lib, err
	}
	lib.trans = &transport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: layer{host, address(c.Self)}, MaxPool: 3, MaxRPCsInFlight: o.Int("rpcs_in_flight"), Timeout: rpcTimeout, Logger: logger,
	})}
	if !d.ran && life == 0 {
		var servers raft.Configuration
		for i := range c.N {
			servers.Servers = append(servers.Servers, raft.Server{ID: serverID(protocols.NodeID(i), 0), Address: address(protocols.NodeID(i))})
		}
		if err := raft.BootstrapCluster(conf, logs, stable, snaps, lib.trans, servers); err != nil {
			return lib, err
		}
	}
	if lib.raft, err = raft.NewRaft(conf, &fsm{lib}, logs, stable, snaps, lib.trans); err != nil {
		return lib, err
	}
	news := make(chan raft.Observation, 64)
	lib.raft.RegisterObserver(raft.NewObserver(news, true, func(n *raft.Observation) bool {
		switch n.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	}))
	lib.running.Go(func() { lib.watch(news) })
	lib.running.Go(lib.propose)
	lib.running.Go(lib.change)
	return lib, nil
}

// stores opens log, term and vote, and snapshots; in memory without a folder. The last
// entries are cached, no more than are kept in any case.
func (lib *library) stores(d *folder, life uint64, cached int, logger hclog.Logger) (raft.LogStore, raft.StableStore, raft.SnapshotStore, error) {
	if d.dir == "" {
		s := raft.NewInmemStore()
		return s, s, raft.NewInmemSnapshotStore(), nil
	}
	var vfs types.VFS = walfs.New()
	if !lib.host.Sync() {
		vfs = nosync.FS{VFS: vfs}
	}
	w, err := raftwal.Open(d.log(), raftwal.WithMetaStore(d.meta), raftwal.WithSegmentSize(segmentSize), raftwal.WithSegmentFiler(segment.NewFiler(d.log(), vfs)), raftwal.WithLogger(logger))
	if err != nil {
		return nil, nil, nil, err
	}
	log, err := d.follow(w, lib.host, life)
	lib.files = append(lib.files, log)
	if err != nil {
		return nil, nil, nil, err
	}
	cache, err := raft.NewLogCache(cached, log)
	return cache, w, d.snaps, err
}

// close stops everything, and waits for it.
func (lib *library) close() {
	close(lib.stop)
	var err error
	if lib.raft != nil {
		err = lib.raft.Shutdown().Error()
	}
	close(lib.gone)
	if lib.trans != nil {
		err = errors.Join(err, lib.trans.Close())
	}
	lib.running.Wait()
	for _, f := range lib.files {
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		lib.host.Warn("raft did not stop cleanly: " + err.Error())
	}
}

// watch has the lane look when the leader may have changed.
func (lib *library) watch(news chan raft.Observation) {
	for {
		select {
		case <-news:
			lib.host.Tell(&look{})
		case <-lib.stop:
			for { // the library waits for nobody to hear it
				select {
				case <-news:
				case <-lib.gone:
					return
				}
			}
		}
	}
}

// leader returns the leader and its term, and whether it is this replica.
func (lib *library) leader() (id protocols.NodeID, leads bool, term uint64) {
	leads, term, id = lib.raft.State() == raft.Leader, lib.raft.CurrentTerm(), protocols.Nobody
	if _, s := lib.raft.LeaderWithID(); s != "" {
		if r, _, ok := parseServer(s); ok {
			id = r
		}
	}
	return id, leads && id != protocols.Nobody, term
}

// submit hands a request over, and never blocks. It reports whether there was room, as there
// is for the window, unless some from before a change of leaders are still here.
func (lib *library) submit(body []byte) bool {
	select {
	case lib.requests <- body:
		return true
	default:
		return false
	}
}

// propose hands requests to the library, which may take its time. The lane
// learns their fate when they are committed, or when the leader changes.
func (lib *library) propose() {
	for {
		select {
		case body := <-lib.requests:
			lib.raft.Apply(body, 0)
		case <-lib.stop:
			return
		}
	}
}

// member reports whether this replica is a server.
func (lib *library) member() bool {
	for _, s := range lib.raft.GetConfiguration().Configuration().Servers {
		if s.ID == lib.self {
			return true
		}
	}
	return false
}

// admit asks for a change of servers; if one is asked for already, later.
func (lib *library) admit(id protocols.NodeID, life uint64) {
	select {
	case lib.joins <- join{id, life}:
	default:
	}
}

// change replaces servers that lost their disks.
func (lib *library) change() {
	for {
		select {
		case j := <-lib.joins:
			if err := lib.replace(j); err != nil {
				lib.host.Warn(fmt.Sprintf("cannot yet readmit replica %d, which lost its disk: %v", j.id, err))
			}
		case <-lib.stop:
			return
		}
	}
}

func (lib *library) replace(j join) error {
	for _, s := range lib.raft.GetConfiguration().Configuration().Servers {
		id, life, ok := parseServer(s.ID)
		if !ok || id != j.id {
			continue
		}
		if life >= j.life {
			return nil
		}
		if err := lib.raft.RemoveServer(s.ID, 0, rpcTimeout).Error(); err != nil {
			return err
		}
	}
	return lib.raft.AddVoter(serverID(j.id, j.life), address(j.id), 0, rpcTimeout).Error()
}

// fsm is the state machine that the library sees: the lane.
type fsm struct{ lib *library }

var _ raft.BatchingFSM = (*fsm)(nil)

// ApplyBatch implements raft.BatchingFSM.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	m := &apply{logs, make(chan struct{})}
	f.lib.host.Tell(m)
	select {
	case <-m.done:
	case <-f.lib.stop:
	}
	return make([]any, len(logs))
}

// Apply implements raft.FSM.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

var errStopping = errors.New("this replica is stopping")

// layer is the raft.StreamLayer of a host.
type layer struct {
	host protocols.NativeHost
	self raft.ServerAddress
}

// Dial implements raft.StreamLayer.
func (l layer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, _, ok := parseServer(raft.ServerID(to) + ".0")
	if !ok {
		return nil, fmt.Errorf("raft: %q is not a valid replica address", to)
	}
	return conn(l.host.Dial(id, timeout))
}

// Accept implements net.Listener.
func (l layer) Accept() (net.Conn, error) { return conn(l.host.Accept()) }

func conn(s io.ReadWriteCloser, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return s.(net.Conn), nil // so the contract says
}

// Close implements net.Listener. The host closes what it gave.
func (layer) Close() error { return nil }

// Addr implements net.Listener.
func (l layer) Addr() net.Addr { return named(l.self) }

type named string

// Network implements net.Addr.
func (named) Network() string { return "edgebft" }

// String implements net.Addr.
func (n named) String() string { return string(n) }

// lines writes what the library logs into the log of the process.
type lines struct{ host protocols.NativeHost }

// Write implements io.Writer.
func (l lines) Write(b []byte) (int, error) {
	l.host.Warn(strings.TrimSpace(string(b)))
	return len(b), nil
}
