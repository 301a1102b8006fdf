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

// segmentBytes is the size of a preallocated log segment, in bytes. snapshotsKept is the number of snapshots on disk.
const (
	segmentBytes  = 8 << 20
	snapshotsKept = 2
)

// rpcTimeout is how long the transport waits for an answer.
const rpcTimeout = 10 * time.Second

// library holds the hashicorp/raft instance and the goroutines that connect it to the replica's lane (event loop).
type library struct {
	host  protocols.NativeHost
	self  raft.ServerID
	raft  *raft.Raft
	trans *transport
	files []io.Closer

	entryQueue chan []byte // entries for the library; the capacity is the option "window"
	joins      chan joinRequest
	stop       chan struct{}
	stopped    chan struct{} // closed once the library has stopped
	goroutines sync.WaitGroup
}

type joinRequest struct {
	id          protocols.NodeID
	incarnation uint64
}

// hcLogger returns a logger that writes to the process log.
func hcLogger(host protocols.NativeHost) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Name: "raft", Level: hclog.Warn, Output: logWriter{host}, DisableTime: true})
}

// libraryConfig returns the library's configuration. The allowed range of each option keeps the configuration within
// the library's limits.
func libraryConfig(o protocols.Options, self raft.ServerID, logger hclog.Logger) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = self, logger
	conf.HeartbeatTimeout, conf.ElectionTimeout = o.Duration("election_timeout"), o.Duration("election_timeout")
	conf.LeaderLeaseTimeout = o.Duration("election_timeout") / 2
	conf.CommitTimeout, conf.MaxAppendEntries, conf.BatchApplyCh = o.Duration("commit_timeout"), o.Int("max_append_entries"), o.Bool("batch_apply")
	conf.SnapshotInterval, conf.SnapshotThreshold, conf.TrailingLogs = o.Duration("snapshot_interval"), uint64(o.Int("snapshot_every")), uint64(o.Int("trailing_logs"))
	conf.NoSnapshotRestoreOnStart, conf.NoLegacyTelemetry = true, true
	return conf
}

// startLibrary starts the library from the data on disk. incarnation is part of the server ID (see serverID).
func startLibrary(
	c *protocols.Config, host protocols.NativeHost, d *diskState, incarnation uint64,
) (lib *library, err error) {
	o := c.Options
	lib = &library{
		host: host, self: serverID(c.Self, incarnation), entryQueue: make(chan []byte, o.Int("window")), joins: make(chan joinRequest, c.N), stop: make(chan struct{}), stopped: make(chan struct{}),
	}
	defer func() {
		if err != nil {
			lib.close()
		}
	}()
	logger := hcLogger(host)
	conf := libraryConfig(o, lib.self, logger)
	logs, stable, snaps, err := lib.openStores(d, incarnation, min(4*conf.MaxAppendEntries, int(conf.TrailingLogs)+1), logger)
	if err != nil {
		return lib, err
	}
	if err := stable.Set(keyServer, []byte(lib.self)); err != nil { // Persist the server ID before the server can vote.
		return lib, err
	}
	lib.trans = &transport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: streamLayer{host, serverAddress(c.Self)}, MaxPool: 3, MaxRPCsInFlight: o.Int("rpcs_in_flight"), Timeout: rpcTimeout, Logger: logger,
	})}
	if !d.hasRaftState && incarnation == 0 {
		var servers raft.Configuration
		for i := range c.N {
			servers.Servers = append(servers.Servers, raft.Server{ID: serverID(protocols.NodeID(i), 0), Address: serverAddress(protocols.NodeID(i))})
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
	lib.goroutines.Go(func() { lib.watchLeader(news) })
	lib.goroutines.Go(lib.proposeLoop)
	lib.goroutines.Go(lib.processJoins)
	return lib, nil
}

// openStores opens the library's three stores: for the log, for term and vote (raft.StableStore), and for snapshots.
// They are in memory if the replica has no data directory. The latest log entries are cached; the cache is no larger
// than the number of entries that compaction retains.
func (lib *library) openStores(
	d *diskState, incarnation uint64, cached int, logger hclog.Logger,
) (raft.LogStore, raft.StableStore, raft.SnapshotStore, error) {
	if d.dir == "" {
		s := raft.NewInmemStore()
		return s, s, raft.NewInmemSnapshotStore(), nil
	}
	var vfs types.VFS = walfs.New()
	if !lib.host.Sync() {
		vfs = nosync.FS{VFS: vfs}
	}
	w, err := raftwal.Open(d.logDir(), raftwal.WithMetaStore(d.meta), raftwal.WithSegmentSize(segmentBytes), raftwal.WithSegmentFiler(segment.NewFiler(d.logDir(), vfs)), raftwal.WithLogger(logger))
	if err != nil {
		return nil, nil, nil, err
	}
	log, err := d.newLogStore(w, lib.host, incarnation)
	lib.files = append(lib.files, log)
	if err != nil {
		return nil, nil, nil, err
	}
	cache, err := raft.NewLogCache(cached, log)
	return cache, w, d.snaps, err
}

// close stops the library and its goroutines, and waits for them.
func (lib *library) close() {
	close(lib.stop)
	var err error
	if lib.raft != nil {
		err = lib.raft.Shutdown().Error()
	}
	close(lib.stopped)
	if lib.trans != nil {
		err = errors.Join(err, lib.trans.Close())
	}
	lib.goroutines.Wait()
	for _, f := range lib.files {
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		lib.host.Warn("raft did not stop cleanly: " + err.Error())
	}
}

// watchLeader notifies the lane when the leader may have changed.
func (lib *library) watchLeader(news chan raft.Observation) {
	for {
		select {
		case <-news:
			lib.host.Tell(&leaderChange{})
		case <-lib.stop:
			for { // drain the observations, so that the library's shutdown does not block
				select {
				case <-news:
				case <-lib.stopped:
					return
				}
			}
		}
	}
}

// leader returns the current leader, whether this replica is that leader, and the term.
func (lib *library) leader() (id protocols.NodeID, leads bool, term uint64) {
	leads, term, id = lib.raft.State() == raft.Leader, lib.raft.CurrentTerm(), protocols.Nobody
	if _, s := lib.raft.LeaderWithID(); s != "" {
		if r, _, ok := parseServerID(s); ok {
			id = r
		}
	}
	return id, leads && id != protocols.Nobody, term
}

// queueEntry queues an entry for the library without blocking, and reports whether it fitted. The queue has room for as
// many entries as the option "window" allows, so it overflows only if entries from before a leader change are still
// queued.
func (lib *library) queueEntry(body []byte) bool {
	select {
	case lib.entryQueue <- body:
		return true
	default:
		return false
	}
}

// proposeLoop passes queued entries to the library, which may block. It ignores the results: the lane is notified when
// entries are committed or the leader changes.
func (lib *library) proposeLoop() {
	for {
		select {
		case body := <-lib.entryQueue:
			lib.raft.Apply(body, 0)
		case <-lib.stop:
			return
		}
	}
}

// isMember reports whether this replica is a server in the current configuration.
func (lib *library) isMember() bool {
	for _, s := range lib.raft.GetConfiguration().Configuration().Servers {
		if s.ID == lib.self {
			return true
		}
	}
	return false
}

// queueJoin queues a request to readmit a replica. If the queue is full, the request is dropped until the next JOIN.
func (lib *library) queueJoin(id protocols.NodeID, incarnation uint64) {
	select {
	case lib.joins <- joinRequest{id, incarnation}:
	default:
	}
}

// processJoins replaces servers that lost their disks.
func (lib *library) processJoins() {
	for {
		select {
		case j := <-lib.joins:
			if err := lib.replaceServer(j); err != nil {
				lib.host.Warn(fmt.Sprintf("cannot yet readmit replica %d, which lost its disk: %v", j.id, err))
			}
		case <-lib.stop:
			return
		}
	}
}

func (lib *library) replaceServer(j joinRequest) error {
	for _, s := range lib.raft.GetConfiguration().Configuration().Servers {
		id, incarnation, ok := parseServerID(s.ID)
		if !ok || id != j.id {
			continue
		}
		if incarnation >= j.incarnation {
			return nil
		}
		if err := lib.raft.RemoveServer(s.ID, 0, rpcTimeout).Error(); err != nil {
			return err
		}
	}
	return lib.raft.AddVoter(serverID(j.id, j.incarnation), serverAddress(j.id), 0, rpcTimeout).Error()
}

// fsm implements the library's state machine interface by forwarding all calls to the replica's lane (event loop).
type fsm struct{ lib *library }

var _ raft.BatchingFSM = (*fsm)(nil)

// ApplyBatch implements raft.BatchingFSM.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	m := &applyRequest{logs, make(chan struct{})}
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

// streamLayer is the raft.StreamLayer of a host.
type streamLayer struct {
	host protocols.NativeHost
	self raft.ServerAddress
}

// Dial implements raft.StreamLayer.
func (l streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, _, ok := parseServerID(raft.ServerID(to) + ".0")
	if !ok {
		return nil, fmt.Errorf("raft: %q is not a valid replica address", to)
	}
	return asNetConn(l.host.Dial(id, timeout))
}

// Accept implements net.Listener.
func (l streamLayer) Accept() (net.Conn, error) { return asNetConn(l.host.Accept()) }

func asNetConn(s io.ReadWriteCloser, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return s.(net.Conn), nil // guaranteed by protocols.NativeHost
}

// Close implements net.Listener. It does nothing, because the host closes its own streams.
func (streamLayer) Close() error { return nil }

// Addr implements net.Listener.
func (l streamLayer) Addr() net.Addr { return streamAddr(l.self) }

type streamAddr string

// Network implements net.Addr.
func (streamAddr) Network() string { return "edgebft" }

// String implements net.Addr.
func (n streamAddr) String() string { return string(n) }

// logWriter writes the library's log output to the process log.
type logWriter struct{ host protocols.NativeHost }

// Write implements io.Writer.
func (l logWriter) Write(b []byte) (int, error) {
	l.host.Warn(strings.TrimSpace(string(b)))
	return len(b), nil
}
