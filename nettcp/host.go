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

	"github.com/edgebft/edgebft/internal/system/disk"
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
	// Directory of the cluster and Identity of this process. Required.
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
	// Follower, if set, makes a client process a relay or a leaf.
	Follower *Follower
	// Storage holds a replica's write-ahead log. If it is nil, nothing is persisted.
	Storage *Storage
	// Confirm is the number of peers that must report their watermark for this replica's log before the replica
	// participates. Together with the replica they should form a quorum. With 0, the local log is trusted.
	Confirm int
	// Height, if set, returns the number of requests that the replica has executed. The host reports it to peers about
	// once a second.
	Height func() uint64
	// Damaged, if set, is called when stored data is lost or corrupt. The kind is "log" if the replica starts without
	// its log, and "running" if corruption is found while the log is in use.
	Damaged func(kind string)
	// Begins, if set, is called before the replica starts with its boot kind: fresh, recovered or wiped.
	Begins func(protocols.BootKind)
	// Speaks is the range of wire protocol versions to offer; zero means the range of this release.
	Speaks Versions
	// Limits bounds the resources that peers can consume.
	Limits Limits
	// Clock is the wall clock; nil means the system clock.
	Clock func() time.Time
	// Since is a time known to be in the past, such as the build time. Certificates are validated at the later of Since
	// and the wall clock, minus Back.
	// The validation time is never earlier than the start of this process's own certificate.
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

	// former has the host greet like a release that does not know the last word, for tests.
	former bool
}

// Host runs the nodes of one process. Add a replica, agents or clients, then call Start.
type Host struct {
	cfg    Config
	self   *Member
	log    *wal.Log
	opened *opened
	logger *slog.Logger
	limits Limits
	count  counters
	disk   measured
	// requests is nil where there is no replica.
	requests *requestTimes
	born     time.Time
	nonce    uint64
	speaks   Versions
	schemas  []uint64    // one for each version
	keys     auth.Keys   // of a replica
	rings    []auth.Keys // one of each ring, which remembers the keys of others
	lives    *os.File    // locked while clients run

	credentials atomic.Pointer[credentials]

	replica *replica
	pools   []*clientPool
	agents  []*agent
	lanes   []*lane

	durable atomic.Uint64
	settled atomic.Bool
	logged  atomic.Uint64 // the first record of this life, 0 before there is one

	marks     marks
	place     atomic.Pointer[place]     // of the log of a native replica; nil where that of the host counts
	early     map[protocols.NodeID]mark // heard before the replica had started; guarded by speech
	heard     heard
	begun     chan struct{} // closed when the replica has started with its past
	starting  atomic.Int32  // lanes that have not
	confirmed latch
	speech    sync.Mutex          // guards the step to confirmed against proofs
	refuted   bool                // others remember more than the log holds; guarded by speech
	failed    atomic.Bool         // it cannot go on
	released  atomic.Bool         // opened was closed, or is about to be
	pool      *semaphore.Weighted // workers of admission
	checks    appChecks
	known     auth.Known // signatures that are good

	peers   atomic.Pointer[[]*peer]   // replicas, self is nil; changed under mu
	latest  atomic.Pointer[latest]    // changed under mu
	granted atomic.Pointer[Directory] // Config.Directory with the clients of SetClients
	phase   int                       // guarded by mu
	mu      sync.RWMutex
	clients map[protocols.NodeID]*peer // connected processes of clients, by first id
	ranges  []*peer                    // the same
	left    []*peer                    // replicas that left and are still dialled, in that order

	local [protocols.NumClasses]*link // see localLink; guarded by mu

	ctx     context.Context
	cancel  context.CancelFunc
	stop    latch
	running sync.WaitGroup
	started bool
	notices notices
	shaper  shaper
	streams *streams // of native protocols; guarded by mu
	conns   connSet

	strangers strangers
	exchanges epochExchanges

	refusals sparse

	heartbeats atomic.Uint64 // number of heartbeat intervals since the start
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
	if cfg.Follower != nil && (!h.self.First.IsClient() || !h.uses(protocols.ClassClient)) {
		return nil, fmt.Errorf("nettcp: Config.Follower needs a client identity and messages of class %s", protocols.ClassClient)
	}
	if h.admitsGuests() && cfg.Limits.Pending == 0 {
		h.limits.Pending = defaultMaxGuests / 2 // the leaves of a failed relay arrive together
	}
	proof, err := newCredentials(cfg.Identity.Certificate, cfg.Directory.authorities())
	if err != nil {
		return nil, fmt.Errorf("nettcp: %w", err)
	}
	h.credentials.Store(proof)
	h.granted.Store(cfg.Directory)
	if h.logger == nil {
		h.logger = slog.Default()
	}
	h.logger = h.logger.With("process", h.self.String())
	h.count.byType = newTypeCounts(cfg.Table, h.logger)
	h.pool = semaphore.NewWeighted(int64(runtime.GOMAXPROCS(0)))
	h.strangers = strangers{all: make(map[net.Conn]struct{}), most: h.limits.Pending}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.notices.h = h
	var b [8]byte
	if _, err := crand.Read(b[:]); err != nil {
		return nil, err
	}
	h.nonce = binary.BigEndian.Uint64(b[:])
	if h.speaks = cfg.Speaks; h.speaks == (Versions{}) {
		h.speaks = Speaks
	}
	for i := range int(h.speaks.Newest) - int(h.speaks.Oldest) + 1 {
		schema := schemaOf(cfg.Table, h.speaks.Oldest+uint16(i))
		if cfg.Directory.algorithms().Signatures == auth.Batch {
			schema = ^schema // the rule of the signatures in them is another one
		}
		h.schemas = append(h.schemas, schema)
	}
	h.marks.init(cfg.Directory.Cluster, cfg.Identity.Seed)
	h.begun = make(chan struct{})
	h.born = time.Now()
	h.shaper.init(cfg.Directory, h.self)
	for i := range cfg.Directory.Replicas {
		if m := &cfg.Directory.Replicas[i]; m != h.self {
			h.meet(m)
		}
	}
	return h, nil
}

// now is the monotonic time of the host.
func (h *Host) now() protocols.Time {
	if c := h.cfg.Control; c != nil {
		return c.Now()
	}
	return protocols.Time(time.Since(h.born))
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
	keys, err := h.keysOf()
	if err != nil {
		return err
	}
	h.keys = keys(h.self.First)
	h.replica = &replica{spec: spec}
	h.requests = new(requestTimes)
	return nil
}

// keysOf returns what gives the keys of the nodes of this process.
func (h *Host) keysOf() (func(protocols.NodeID) auth.Keys, error) {
	keys, err := h.cfg.Directory.algorithms().Process(h.cfg.Directory.Cluster, h.cfg.Identity.Seed, keyBook{h})
	if err != nil {
		return nil, err
	}
	own := keys(h.self.First)
	if h.cfg.Sums != nil {
		h.cfg.Sums.Give(own, h.cfg.Identity.Seed)
	}
	h.rings = append(h.rings, own)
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
	h.phase = writes
	for _, p := range h.others() {
		if p != nil {
			p.run(h)
		}
	}
	h.mu.Unlock()
	boot := protocols.Boot{Kind: protocols.Fresh}
	var records []wal.Record
	need := 0
	if st := h.cfg.Storage; st != nil {
		need = h.cfg.Confirm
		opt := st.Log
		opt.Durable, opt.Failed, opt.Beside = h.onDurable, h.onFailed, h.marks.beside
		if h.disk.Disk = opt.Disk; h.disk.Disk == nil {
			h.disk.Disk = disk.Real{}
		}
		opt.Disk = &h.disk
		if h.opened, err = st.open(h.born.Unix(), h.owner(), opt); err != nil {
			return fmt.Errorf("nettcp: storage: %w", err)
		}
		if h.opened.rec.Damaged != nil {
			h.damaged("log")
		}
		h.marks.life, h.marks.birth = uint64(h.opened.boot.Incarnation), h.opened.rec.Birth
		h.marks.recall(h.opened.rec.Beside)
		h.log, boot, records = h.opened.log, h.opened.boot, h.opened.rec.Records
		h.settled.Store(boot.Kind != protocols.Wiped)
		h.durable.Store(h.log.Durable())
		h.logger.Info("storage opened", "boot", boot.Kind.String(), "incarnation", boot.Incarnation, "log", h.opened.rec.String())
		h.opened.rec.Records = nil // all that the log held
	}
	h.heard.init(need)
	if h.replica == nil {
		close(h.begun)
	} else if err := h.startReplica(boot, records); err != nil {
		return err
	}
	if h.replica != nil || h.self.First.IsClient() && h.self.Address != "" && !h.isLeaf() {
		if err := h.listen(); err != nil {
			return err
		}
	}
	if len(h.pools) > 0 {
		life, err := h.beginLife()
		if err != nil {
			return fmt.Errorf("nettcp: %w", err)
		}
		for _, p := range h.pools {
			p.start(life)
		}
	}
	for _, a := range h.agents {
		a.start()
	}
	h.mu.Lock() // a replica that reads its log may meet others at the same time
	h.phase = connects
	for _, p := range h.others() {
		if p != nil {
			h.reach(p)
		}
	}
	h.completeMesh()
	h.mu.Unlock()
	h.goRun(h.confirm)
	if h.log != nil {
		h.goRun(h.flushLazily)
		h.goRun(h.scrub)
	}
	if h.cfg.Height != nil {
		h.goRun(h.reportHeight)
	}
	if h.replica != nil {
		h.goRun(h.measureTrips)
	}
	if !h.isLeaf() {
		h.goRun(h.watchClock)
	} else if h.cfg.Epochs != nil {
		h.goRun(h.seekEpochs)
	}
	return nil
}

// uses reports whether some message travels in a class.
func (h *Host) uses(c protocols.Class) bool {
	for _, mt := range h.cfg.Table.Types() {
		if mt.Class == c && !mt.Record {
			return true
		}
	}
	return false
}

// dials reports whether this side opens the connections to a replica: clients do, and of
// two replicas the one with the larger id.
func (h *Host) dials(m *Member) bool { return !h.self.First.IsReplica() || h.self.First > m.First }

func (h *Host) goRun(f func()) {
	h.running.Add(1)
	go func() {
		defer h.running.Done()
		f()
	}()
}

// Connected returns how many other replicas this process has a connection to in every
// traffic class.
func (h *Host) Connected() int {
	n := 0
	for _, p := range h.others() {
		if p != nil && p.connected() {
			n++
		}
	}
	return n
}

// ConnectedOf is like Connected but counts only the given replicas, such as the current members.
func (h *Host) ConnectedOf(replicas protocols.Group) int {
	n := 0
	for _, id := range replicas {
		if p := h.other(id); p != nil && p.connected() {
			n++
		}
	}
	return n
}

// noteEvery is how many seconds what is remembered of others may wait where nothing else is logged: beside
// the log of a native replica.
const noteEvery = 60

// flushLazily sees to it that lazy records do not wait for ever.
func (h *Host) flushLazily() {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for second := 1; ; second++ {
		select {
		case <-t.C:
			if second%noteEvery == 0 && h.place.Load() != nil {
				h.log.Note()
			}
			h.log.Flush()
		case <-h.stop.Done():
			return
		}
	}
}

// owner names the owner of the data of this process.
func (h *Host) owner() owner {
	return owner{cluster: h.cfg.Directory.Cluster, member: uint64(h.self.First), genesis: h.cfg.Storage.Genesis}
}

func (h *Host) damaged(kind string) {
	if h.cfg.Damaged != nil {
		h.cfg.Damaged(kind)
	}
}

// Damage under a log that runs for a year would be found when it is needed. So all of it is read once
// in scrubEvery, with scrubPause between two files.
const (
	scrubEvery = 7 * 24 * time.Hour
	scrubPause = 100 * time.Millisecond
)

func (h *Host) scrub() {
	t := time.NewTicker(scrubEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-h.stop.Done():
			return
		}
		if err := h.log.Verify(scrubPause, h.stop.Done()); err != nil {
			h.logger.Error("the log of this running replica is corrupt: replace the disk and restart the replica without its data", "error", err)
			h.damaged("running")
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
		l.node, l.outer = n, e
		if a := h.replica.spec.Adversary; a != nil {
			l.outer, l.node = a.Env(i, e), a.Node(i, n)
		}
		h.replica.lanes = append(h.replica.lanes, l)
		h.lanes = append(h.lanes, l)
	}
	for _, l := range h.replica.lanes {
		l.group = h.replica.lanes
	}
	if h.cfg.Begins != nil {
		h.cfg.Begins(boot.Kind)
	}
	h.starting.Store(int32(len(h.replica.lanes)))
	for i, l := range h.replica.lanes {
		l.push(queueLocal, item{kind: itemCall, call: func() {
			l.node.Start(l.outer, boots[i])
			boots[i] = protocols.Boot{} // a state in it may be large
			if !l.unfit.Load() && h.starting.Add(-1) == 0 {
				close(h.begun)
			}
		}})
	}
	for _, l := range h.replica.lanes {
		h.goRun(l.run)
	}
	return nil
}

// decodeRecord decodes a record of the own log, whose checksum was good. A large one is not copied.
func decodeRecord(mt *protocols.MessageType, body []byte) (protocols.WireMessage, error) {
	if len(body) <= maxLargeSpare {
		return protocols.DecodeMessage(mt, body)
	}
	m := mt.New()
	rest, err := m.UnmarshalMsg(body)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d trailing bytes", len(rest))
	}
	return m, err
}

// onDurable lets go what waited for the disk.
func (h *Host) onDurable(lsn uint64) {
	if h.marks.own.Load() != nil && h.place.Load() == nil { // before anything that depends on it can leave
		h.marks.say(lsn)
	}
	h.durable.Store(lsn)
	if first := h.logged.Load(); !h.settled.Load() && first > 0 && first <= lsn {
		if err := h.cfg.Storage.settled(); err != nil {
			h.onFailed(err)
			return
		}
		h.settled.Store(true)
	}
	for _, l := range h.lanes {
		l.release(lsn)
	}
	if h.requests != nil {
		h.requests.released(h, lsn)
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
	case errors.Is(err, errLost):
		text = "this replica restarts as a node that lost its disk"
	}
	h.logger.Error(text, "error", err)
	if h.cfg.Failed != nil {
		h.cfg.Failed(err)
	}
}

// Stop shuts the host down: it stops connections and handlers and makes all logged records durable. It returns early
// with an error when ctx is done.
func (h *Host) Stop(ctx context.Context) error {
	h.stop.Set()
	h.cancel()
	h.conns.closeAll()
	h.stopNative()
	for _, l := range h.lanes {
		l.end()
	}
	done := make(chan struct{})
	go func() {
		h.running.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		return fmt.Errorf("nettcp: stopping: %w", ctx.Err())
	}
	h.count.byType.flush(h.logger)
	var err error
	if f := h.lives; f != nil {
		h.lives = nil
		err = f.Close()
	}
	if o := h.opened; o != nil && !h.released.Swap(true) {
		if h.place.Load() != nil {
			o.log.Note()
		}
		err = errors.Join(err, o.close())
	}
	return err
}

// Replaying reports whether the replica is still in Start, where it repeats the events of its log.
func (h *Host) Replaying() bool { return h.starting.Load() > 0 }
