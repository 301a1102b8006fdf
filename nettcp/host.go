// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Limits bounds the resources that peers can make a host use. A zero field selects the default.
type Limits struct {
	// Queue is the capacity of a link's send queue, in frame bytes; default 32 MiB. A full queue drops new messages.
	Queue int
	// CreditFrames and CreditBytes limit the input from one connection that may be queued in lanes; defaults 4096 and
	// 16 MiB. A frame larger than CreditBytes is admitted on its own.
	CreditFrames, CreditBytes int
	// Handshake is the timeout for the handshake of a new connection; default 5 s.
	Handshake time.Duration
	// Frame is the timeout from a frame's first byte to its last; default 10 s. One second is added per 64 KiB.
	Frame time.Duration
	// Write is the timeout for a write that makes no progress because the peer does not read; default 10 s.
	Write time.Duration
	// Flight is the maximum number of bytes in flight per connection on a shaped path; default 16 MiB. Further data
	// waits in the link's queue.
	Flight int
	// Pending is the maximum number of connections with an incomplete handshake; default 64, or 256 on a relay. At the
	// limit, each new connection evicts a random pending one.
	Pending int
	// Life is the maximum age of an outbound connection; default 12 h. The connection is replaced, without message
	// loss, at a random time in the second half of that period.
	Life time.Duration
	// Stay is the maximum age of an inbound connection that the peer does not replace; default 24 h. The connection is
	// closed at a random time in the second half of that period.
	Stay time.Duration
}

func (l Limits) withDefaults() Limits {
	def := func(v *int, d int) {
		if *v == 0 {
			*v = d
		}
	}
	def(&l.Queue, 32<<20)
	def(&l.CreditFrames, 4096)
	def(&l.CreditBytes, 16<<20)
	def(&l.Flight, 16<<20)
	def(&l.Pending, 64)
	for _, x := range []struct {
		v *time.Duration
		d time.Duration
	}{{&l.Handshake, 5 * time.Second}, {&l.Frame, 10 * time.Second}, {&l.Write, 10 * time.Second}, {&l.Life, 12 * time.Hour}, {&l.Stay, 24 * time.Hour}} {
		if *x.v == 0 {
			*x.v = x.d
		}
	}
	return l
}

// Config configures a Host.
type Config struct {
	// Directory lists the cluster's members, and Identity holds this process's credentials. Both are required.
	Directory *Directory
	Identity  *Identity
	// Table holds the message types of the protocol. Required.
	Table *protocols.MessageTable
	// Listener accepts a replica's connections. If it is nil, the host listens at its address in the directory.
	Listener net.Listener
	// Dial opens connections to replicas. If it is nil, the host uses TCP and the address in the directory.
	Dial func(ctx context.Context, to *Member) (net.Conn, error)
	// Address, if set, is called before each dial. A non-empty result overrides the replica's address.
	Address func(replica protocols.NodeID) string
	// Epochs, if set, lets the process catch up with reconfigurations that it has missed.
	Epochs Epochs
	// Follower, if set, makes a client process a non-voting follower of the cluster: either a relay, which serves other
	// followers, or a leaf, which only connects to relays.
	Follower *Follower
	// Storage holds a replica's write-ahead log. If it is nil, nothing is persisted.
	Storage *Storage
	// Confirm is the number of peers that must report their watermark for this replica before the replica participates. A
	// watermark is the last log position that the replica announced to a peer. If a watermark is beyond the end of the
	// local log, the replica has lost records. The reporting peers and the replica together should form a quorum. With 0,
	// the local log is trusted.
	Confirm int
	// Height, if set, returns the number of requests that the replica has executed. The host reports it to peers about
	// once a second.
	Height func() uint64
	// Damaged, if set, is called when stored data is lost or corrupt. The kind is "log" if the replica starts without
	// its log, and "running" if corruption is found while the log is in use.
	Damaged func(kind string)
	// Begins, if set, is called before the replica starts. Its argument is the boot kind: fresh, recovered or wiped.
	Begins func(protocols.BootKind)
	// Speaks is the range of wire protocol versions to offer; zero means the range of this release.
	Speaks Versions
	// Limits bounds the resources that peers can consume.
	Limits Limits
	// Clock is the wall clock; nil means the system clock.
	Clock func() time.Time
	// Since and Back adjust the time at which certificates are validated. The field Since is a time known to be in the
	// past, such as the build time; the host uses it if the wall clock shows an earlier time. The duration Back is then
	// subtracted, so that recently expired certificates still pass. The result is never earlier than the NotBefore date
	// of this process's own certificate.
	Since time.Time
	Back  time.Duration
	// Logger receives the host's logs; nil means slog.Default.
	Logger *slog.Logger
	// Observer, if set, is called for every event of this host's nodes, from any lane. It must be fast and safe for
	// concurrent use.
	Observer func(at protocols.Time, node protocols.NodeID, ev *protocols.Event)
	// Sums, if set, enables aggregate signatures (protocols.Aggregator) for this host's nodes.
	Sums *auth.Sums
	// Control, if set, lets a test schedule all deliveries and timers.
	Control *Controller
	// Failed, if set, is called once when the host cannot continue because its disk failed or it must restart. An Unfit
	// error means that a restart would not help.
	Failed func(error)

	// legacyHello, for tests, makes the hello imitate a release without controlFinal and controlBundle.
	legacyHello bool
}

// Host runs the nodes of one process. Add a replica, agents or clients, then call Start.
type Host struct {
	cfg      Config
	self     *Member
	log      *wal.Log
	storage  *openedStorage
	logger   *slog.Logger
	limits   Limits
	counters counters
	disk     measuredDisk
	// requestTimes measures request latency. It is nil on a host without a replica.
	requestTimes    *requestTimes
	createdAt       time.Time
	nonce           uint64
	versions        Versions
	schemaHashes    []uint64    // hash of the message types of each supported version
	keys            auth.Keys   // the replica's keys
	keyRings        []auth.Keys // one handle per key ring; each ring caches peer keys
	incarnationLock *os.File    // locked while clients run

	credentials atomic.Pointer[credentials]

	replica     *replica
	clientPools []*clientPool
	agents      []*agent
	lanes       []*lane

	durableLSN            atomic.Uint64
	diskLostMarkerCleared atomic.Bool
	firstLSN              atomic.Uint64 // the first record of this incarnation; 0 until one is logged

	watermarks watermarks
	// the log position of a replica that manages its own log; nil if the host's log is used
	nativeLogPosition    atomic.Pointer[logPosition]
	earlyWatermarks      map[protocols.NodeID]watermark // received before the replica started; guarded by logConfirmMu
	watermarkReports     watermarkReports
	executedIncarnations executedIncarnations // on a replica
	incarnationFloor     *incarnationFloor    // on a client process that connects to replicas
	replicaStarted       chan struct{}        // closed when the replica has replayed its log and started
	startingLaneCount    atomic.Int32         // number of lanes that are still starting
	logConfirmed         latch
	// prevents logConfirmed from being set while a peer's watermark is being checked
	logConfirmMu sync.Mutex
	// a peer has seen a position beyond the end of the local log; guarded by logConfirmMu
	recordLossProven bool
	failed           atomic.Bool         // the host cannot continue
	storageClosed    atomic.Bool         // the storage was closed, or is about to be
	verifierSlots    *semaphore.Weighted // limits the verification workers
	signatureChecks  signatureChecks
	signatureCache   auth.Known // cache of valid signatures

	peers           atomic.Pointer[[]*peer]       // by replica id; nil for this replica; changed under mu
	memberUpdates   atomic.Pointer[memberUpdates] // changed under mu
	clientDirectory atomic.Pointer[Directory]     // Config.Directory as updated by SetClients
	startupPhase    int                           // guarded by mu
	mu              sync.RWMutex
	clients         map[protocols.NodeID]*peer // connected client processes, by first id
	clientList      []*peer                    // the same peers as in the field clients, as a slice
	departedPeers   []*peer                    // departed replicas that are still dialled, oldest first

	localLinks [protocols.NumClasses]*link // see localLink; guarded by mu

	ctx        context.Context
	cancel     context.CancelFunc
	stopSignal latch
	goroutines sync.WaitGroup
	started    bool
	notices    noticeThrottle
	shaper     shaper
	streams    *nativeStreamSet // connections of protocols that have their own wire format; guarded by mu
	conns      connSet

	pendingConns   pendingConns
	epochExchanges epochExchanges

	refusalLog throttledLog

	heartbeatCount atomic.Uint64 // number of heartbeat intervals since the start
}

// New returns a host without nodes.
func New(cfg Config) (*Host, error) {
	if cfg.Directory == nil || cfg.Identity == nil || cfg.Table == nil {
		return nil, errors.New("nettcp: Config needs Directory, Identity and Table")
	}
	if err := cfg.Directory.Check(); err != nil {
		return nil, fmt.Errorf("nettcp: %w", err)
	}
	h := &Host{cfg: cfg, limits: cfg.Limits.withDefaults(), logger: cfg.Logger, clients: make(map[protocols.NodeID]*peer)}
	if h.self = cfg.Directory.Member(cfg.Identity.First); h.self == nil || h.self.First != cfg.Identity.First {
		return nil, fmt.Errorf("nettcp: the identity belongs to node %d, which is not a member of the cluster", cfg.Identity.First)
	}
	if err := cfg.Identity.check(h.self); err != nil {
		return nil, fmt.Errorf("nettcp: %w", err)
	}
	if cfg.Follower != nil && (!h.self.First.IsClient() || !h.usesClass(protocols.ClassClient)) {
		return nil, fmt.Errorf("nettcp: Config.Follower needs a client identity and messages of class %s", protocols.ClassClient)
	}
	if h.admitsGuests() && cfg.Limits.Pending == 0 {
		h.limits.Pending = defaultMaxGuests / 2 // when a relay fails, all its leaves reconnect at once
	}
	creds, err := newCredentials(cfg.Identity.Certificate, cfg.Directory.authorities())
	if err != nil {
		return nil, fmt.Errorf("nettcp: %w", err)
	}
	h.credentials.Store(creds)
	h.clientDirectory.Store(cfg.Directory)
	if h.logger == nil {
		h.logger = slog.Default()
	}
	h.logger = h.logger.With("process", h.self.String())
	h.counters.sentByType = newTypeCounts(cfg.Table, h.logger)
	h.verifierSlots = semaphore.NewWeighted(int64(runtime.GOMAXPROCS(0)))
	h.pendingConns = pendingConns{conns: make(map[net.Conn]struct{}), limit: h.limits.Pending}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.notices.h = h
	var b [8]byte
	if _, err := crand.Read(b[:]); err != nil {
		return nil, err
	}
	h.nonce = binary.BigEndian.Uint64(b[:])
	if h.versions = cfg.Speaks; h.versions == (Versions{}) {
		h.versions = Speaks
	}
	for i := range int(h.versions.Newest) - int(h.versions.Oldest) + 1 {
		schema := schemaHash(cfg.Table, h.versions.Oldest+uint16(i))
		if cfg.Directory.algorithms().Signatures == auth.Batch {
			schema = ^schema // invert the hash, so that the handshake fails with peers that do not use auth.Batch
		}
		h.schemaHashes = append(h.schemaHashes, schema)
	}
	h.watermarks.init(cfg.Directory.Cluster, cfg.Identity.Seed)
	h.replicaStarted = make(chan struct{})
	h.createdAt = time.Now()
	h.shaper.init(cfg.Directory, h.self)
	for i := range cfg.Directory.Replicas {
		if m := &cfg.Directory.Replicas[i]; m != h.self {
			h.addReplicaPeer(m)
		}
	}
	return h, nil
}

// now returns the monotonic time of the host.
func (h *Host) now() protocols.Time {
	if c := h.cfg.Control; c != nil {
		return c.Now()
	}
	return protocols.Time(time.Since(h.createdAt))
}

// ReplicaSpec describes the replica of a host.
type ReplicaSpec struct {
	// New creates the replica's lanes.
	New func() []protocols.Node
	// Adversary, if set, makes the replica Byzantine.
	Adversary protocols.Adversary
}

type replica struct {
	spec  ReplicaSpec
	lanes []*lane
}

// AddReplica adds the host's replica. It must be called before Start.
func (h *Host) AddReplica(spec ReplicaSpec) error {
	switch {
	case h.started || h.replica != nil:
		return errors.New("nettcp: a host has at most one replica, which must be added before Start")
	case !h.self.First.IsReplica():
		return fmt.Errorf("nettcp: the process of %s cannot run a replica", h.self)
	case spec.New == nil:
		return errors.New("nettcp: ReplicaSpec.New is missing")
	}
	keys, err := h.newKeyRing()
	if err != nil {
		return err
	}
	h.keys = keys(h.self.First)
	h.replica = &replica{spec: spec}
	h.requestTimes = new(requestTimes)
	return nil
}

// newKeyRing creates a key ring and returns a function that yields the keys of each node in this process.
func (h *Host) newKeyRing() (func(protocols.NodeID) auth.Keys, error) {
	keys, err := h.cfg.Directory.algorithms().Process(h.cfg.Directory.Cluster, h.cfg.Identity.Seed, keyDirectory{h})
	if err != nil {
		return nil, err
	}
	own := keys(h.self.First)
	if h.cfg.Sums != nil {
		h.cfg.Sums.Give(own, h.cfg.Identity.Seed)
	}
	h.keyRings = append(h.keyRings, own)
	return keys, nil
}

// Start starts the host and its nodes. If it returns an error, nothing is left running.
func (h *Host) Start() (err error) {
	if h.started {
		return errors.New("nettcp: started twice")
	}
	h.started = true
	defer func() {
		if err != nil {
			err = errors.Join(err, h.Stop(context.Background()))
		}
	}()
	h.mu.Lock()
	h.startupPhase = phaseWritersStarted
	for _, p := range h.replicaPeers() {
		if p != nil {
			p.startWriters(h)
		}
	}
	h.mu.Unlock()
	boot := protocols.Boot{Kind: protocols.Fresh}
	var records []wal.Record
	need := 0
	if st := h.cfg.Storage; st != nil {
		need = h.cfg.Confirm
		opt := st.Log
		opt.Durable, opt.Failed, opt.Beside = h.onDurable, h.onFailed, h.watermarks.encodeIfDirty
		if h.disk.Disk = opt.Disk; h.disk.Disk == nil {
			h.disk.Disk = disk.Real{}
		}
		opt.Disk = &h.disk
		if h.storage, err = st.open(h.createdAt.Unix(), h.owner(), opt); err != nil {
			return fmt.Errorf("nettcp: storage: %w", err)
		}
		if h.storage.recovery.Damaged != nil {
			h.reportCorruption("log")
		}
		h.watermarks.incarnation, h.watermarks.generation = uint64(h.storage.boot.Incarnation), h.storage.recovery.Birth
		h.watermarks.restore(h.storage.recovery.Beside)
		h.log, boot, records = h.storage.log, h.storage.boot, h.storage.recovery.Records
		h.diskLostMarkerCleared.Store(boot.Kind != protocols.Wiped)
		h.durableLSN.Store(h.log.Durable())
		h.logger.Info("storage opened", "boot", boot.Kind.String(), "incarnation", boot.Incarnation, "log", h.storage.recovery.String())
		h.storage.recovery.Records = nil // do not retain the whole log in memory
	}
	h.watermarkReports.init(need)
	if h.replica == nil {
		close(h.replicaStarted)
	} else if err := h.startReplica(boot, records); err != nil {
		return err
	}
	if h.replica != nil || h.self.First.IsClient() && h.self.Address != "" && !h.isLeaf() {
		if err := h.listen(); err != nil {
			return err
		}
	}
	if len(h.clientPools) > 0 {
		life, err := h.beginIncarnation()
		if err != nil {
			return fmt.Errorf("nettcp: %w", err)
		}
		awaitBoot := h.confirmIncarnation(life)
		for _, p := range h.clientPools {
			p.start(awaitBoot)
		}
	}
	for _, a := range h.agents {
		a.start()
	}
	h.mu.Lock() // a replica that is replaying its log may add peers concurrently
	h.startupPhase = phaseConnecting
	for _, p := range h.replicaPeers() {
		if p != nil {
			h.keepConnected(p)
		}
	}
	h.dialRelaysWithLowerIDs()
	h.mu.Unlock()
	h.spawn(h.confirmLog)
	if h.log != nil {
		h.spawn(h.flushPeriodically)
		h.spawn(h.scrubPeriodically)
	}
	if h.cfg.Height != nil {
		h.spawn(h.reportHeightPeriodically)
	}
	if h.replica != nil {
		h.spawn(h.measureRoundTrips)
	}
	if !h.isLeaf() {
		h.spawn(h.watchClock)
	} else if h.cfg.Epochs != nil {
		h.spawn(h.pollForNewEpochs)
	}
	return nil
}

// usesClass reports whether any message type belongs to traffic class c.
func (h *Host) usesClass(c protocols.Class) bool {
	for _, mt := range h.cfg.Table.Types() {
		if mt.Class == c && !mt.Record {
			return true
		}
	}
	return false
}

// shouldDial reports whether this side opens the connections to replica m. Clients always dial; of two replicas, the
// replica with the higher id dials.
func (h *Host) shouldDial(m *Member) bool { return !h.self.First.IsReplica() || h.self.First > m.First }

func (h *Host) spawn(f func()) {
	h.goroutines.Add(1)
	go func() {
		defer h.goroutines.Done()
		f()
	}()
}

// Connected returns how many other replicas this process has a connection to in every
// traffic class.
func (h *Host) Connected() int {
	n := 0
	for _, p := range h.replicaPeers() {
		if p != nil && p.isConnected() {
			n++
		}
	}
	return n
}

// ConnectedOf is like Connected but counts only the given replicas, such as the current members.
func (h *Host) ConnectedOf(replicas protocols.Group) int {
	n := 0
	for _, id := range replicas {
		if p := h.replicaPeer(id); p != nil && p.isConnected() {
			n++
		}
	}
	return n
}

// watermarkSyncSeconds is the interval at which the host persists its peers' watermarks for a native replica (a replica
// that manages its own log). Normally the watermarks are written together with the replica's log records. A native
// replica writes no records to the host's log, so a timer is needed instead.
const watermarkSyncSeconds = 60

// flushPeriodically flushes the log every second, so that records of the kind wal.Lazy, which trigger no sync,
// eventually become durable.
func (h *Host) flushPeriodically() {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for second := 1; ; second++ {
		select {
		case <-t.C:
			if second%watermarkSyncSeconds == 0 && h.nativeLogPosition.Load() != nil {
				h.log.Note()
			}
			h.log.Flush()
		case <-h.stopSignal.Done():
			return
		}
	}
}

// owner returns the cluster, member and genesis to which this process's stored data must belong.
func (h *Host) owner() dataOwner {
	return dataOwner{cluster: h.cfg.Directory.Cluster, member: uint64(h.self.First), genesis: h.cfg.Storage.Genesis}
}

func (h *Host) reportCorruption(kind string) {
	if h.cfg.Damaged != nil {
		h.cfg.Damaged(kind)
	}
}

// Corruption in a long-running log would otherwise be found only when the log is needed. The host therefore verifies
// the whole log once per scrubInterval, pausing for scrubPause between files.
const (
	scrubInterval = 7 * 24 * time.Hour
	scrubPause    = 100 * time.Millisecond
)

func (h *Host) scrubPeriodically() {
	t := time.NewTicker(scrubInterval)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-h.stopSignal.Done():
			return
		}
		if err := h.log.Verify(scrubPause, h.stopSignal.Done()); err != nil {
			h.logger.Error("the log of this running replica is corrupt: replace the disk and restart the replica without its data", "error", err)
			h.reportCorruption("running")
		}
	}
}

func (h *Host) startReplica(boot protocols.Boot, records []wal.Record) error {
	nodes := h.replica.spec.New()
	if len(nodes) == 0 || len(nodes) > 255 {
		return fmt.Errorf("nettcp: the replica has %d lanes; 1 to 255 are allowed", len(nodes))
	}
	boots := make([]protocols.Boot, len(nodes))
	for i := range boots {
		boots[i] = boot
	}
	for i := range records {
		r := &records[i]
		mt := h.cfg.Table.Lookup(r.Tag)
		if int(r.Lane) >= len(nodes) || mt == nil {
			return &Unfit{fmt.Sprintf("the log contains a record with tag %#04x of lane %d, which is unknown to this protocol: run the protocol that wrote it, on the same or a later release", uint16(r.Tag), r.Lane)}
		}
		m, err := decodeRecord(mt, r.Body)
		if err != nil {
			return &Unfit{fmt.Sprintf("cannot decode a log record (%v): start the release that wrote it, or a later one", err)}
		}
		if x, ok := m.(protocols.StateHolder); ok && r.State != nil {
			x.Hold(r.State)
		}
		boots[r.Lane].Records = append(boots[r.Lane].Records, protocols.Record{Path: r.Path, Message: m})
	}
	for i, n := range nodes {
		l := newLane(h, i, h.self.First)
		e := newEnv(l, 0, h.self.First, h.keys, "")
		l.node, l.wrappedEnv = n, e
		if a := h.replica.spec.Adversary; a != nil {
			l.wrappedEnv, l.node = a.Env(i, e), a.Node(i, n)
		}
		h.replica.lanes = append(h.replica.lanes, l)
		h.lanes = append(h.lanes, l)
	}
	for _, l := range h.replica.lanes {
		l.nodeLanes = h.replica.lanes
	}
	if h.cfg.Begins != nil {
		h.cfg.Begins(boot.Kind)
	}
	h.startingLaneCount.Store(int32(len(h.replica.lanes)))
	for i, l := range h.replica.lanes {
		l.push(queueLocal, item{kind: itemCall, call: func() {
			l.node.Start(l.wrappedEnv, boots[i])
			boots[i] = protocols.Boot{} // release the records, which may hold a large state
			if !l.nodeFailed.Load() && h.startingLaneCount.Add(-1) == 0 {
				close(h.replicaStarted)
			}
		}})
	}
	for _, l := range h.replica.lanes {
		h.spawn(l.run)
	}
	return nil
}

// decodeRecord decodes a record from the local log, whose checksum has been verified. Large records are not copied.
func decodeRecord(mt *protocols.MessageType, body []byte) (protocols.WireMessage, error) {
	if len(body) <= maxLargePooledBytes {
		return protocols.DecodeMessage(mt, body)
	}
	m := mt.New()
	rest, err := m.UnmarshalMsg(body)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d trailing bytes", len(rest))
	}
	return m, err
}

// onDurable releases the outputs that were waiting for records up to lsn.
func (h *Host) onDurable(lsn uint64) {
	// Advance the watermark (the log position that is announced to peers) first. It must cover the new records before any
	// message that depends on them is sent.
	if h.watermarks.own.Load() != nil && h.nativeLogPosition.Load() == nil {
		h.watermarks.publish(lsn)
	}
	h.durableLSN.Store(lsn)
	if first := h.firstLSN.Load(); !h.diskLostMarkerCleared.Load() && first > 0 && first <= lsn {
		if err := h.cfg.Storage.clearDiskLostMarker(); err != nil {
			h.onFailed(err)
			return
		}
		h.diskLostMarkerCleared.Store(true)
	}
	for _, l := range h.lanes {
		l.releaseOutputs(lsn)
	}
	if h.requestTimes != nil {
		h.requestTimes.onDurable(h, lsn)
	}
}

func (h *Host) onFailed(err error) {
	if h.failed.Swap(true) {
		return
	}
	text := "the disk failed: this process no longer sends messages that depend on it"
	switch {
	case errors.As(err, new(*Unfit)):
		text = "the stored data does not match this replica's configuration"
	case errors.Is(err, errRecordsLost):
		text = "this replica restarts as a node that lost its disk"
	case errors.Is(err, errStaleIncarnation):
		text = "the replicas ignore the requests of this process until it restarts"
	}
	h.logger.Error(text, "error", err)
	if h.cfg.Failed != nil {
		h.cfg.Failed(err)
	}
}

// Stop shuts the host down: it stops connections and handlers and makes all logged records durable. It returns early
// with an error when ctx is done.
func (h *Host) Stop(ctx context.Context) error {
	h.stopSignal.Set()
	h.cancel()
	h.conns.closeAll()
	h.stopNativeReplica()
	for _, l := range h.lanes {
		l.stop()
	}
	done := make(chan struct{})
	go func() {
		h.goroutines.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		return fmt.Errorf("nettcp: stopping: %w", ctx.Err())
	}
	h.counters.sentByType.flush(h.logger)
	var err error
	if f := h.incarnationLock; f != nil {
		h.incarnationLock = nil
		err = f.Close()
	}
	if o := h.storage; o != nil && !h.storageClosed.Swap(true) {
		if h.nativeLogPosition.Load() != nil {
			o.log.Note()
		}
		err = errors.Join(err, o.close())
	}
	return err
}

// Replaying reports whether the replica is still in its Start handler, where it replays its log.
func (h *Host) Replaying() bool { return h.startingLaneCount.Load() > 0 }
