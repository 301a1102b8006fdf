// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/netsim/internal/critical"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Kinds of event.
const (
	evArrive   = iota + 1 // a copy reaches the receiver's NIC; ref payload
	evEnter               // a copy is complete and goes to admission; ref payload
	evWake                // a lane asked to be woken
	evReady               // the next copy of a job is ready for the NIC; ref job
	evDepart              // the first packet of a copy departs; ref payload
	evYield               // a copy of a two-step stream is about to arrive; ref payload
	evStream              // the next copy of a stream; ref stream
	evAppend              // records reach the disk's queue; src lane, dst incarnation
	evSynced              // a sync is done; src host
	evCheck               // a signature check reaches the cores; ref check
	evFault               // a fault begins or ends; ref fault
	evNotice              // a held-back notice is due; src proc, ref notice
	evDiskStop            // a process whose disk failed stops; src proc, dst incarnation
	evPick                // priorities choose a message to deliver
	evCalm                // they end
	evTurn                // a process that has a core goes on; dst proc, ref its count
	evPacket              // a packet completes a hop; ref packet
	evFlush               // alarms from here on: a flow has new data; ref flow
	evPort                // a link can take the next segment; ref host
	evAck                 // an acknowledgement is due; ref flow
	evProbe               // a retransmission timer expires; ref flow
	evBus                 // a packet has crossed a Wi-Fi bus; ref host
	evChannel             // a transmission begins or ends; ref channel
)

// Salts of tie keys, one per kind of channel.
const (
	saltArrive uint64 = (iota + 1) << 16
	saltReady
	saltDepart
	saltYield
	saltLocal
	saltWake
	saltTimer
	saltDisk
	saltCheck
	saltNotice
	saltTurn
	saltPacket
)

// Sim is one simulation: a single goroutine over one queue. It must not be used
// by several goroutines; several Sims share nothing and run in parallel freely.
type Sim struct {
	cfg        Config
	seed       uint64
	tieSeed    uint64
	jitterSeed uint64
	keyring    *auth.Ring

	q       queue
	agendas agendas // instead, for large runs without faults
	now     int64
	until   int64

	hosts []*host
	// lastProfile lets hosts of one kind share a derived profile, which keeps it in the cache.
	lastProfile struct{ given, derived *profile.Profile }

	procs    []*proc
	lanes    []*lane
	eps      []endpoint
	byID     map[protocols.NodeID][]int32
	replicas [][]int32
	ranges   []idRange
	paths    []pathInfo
	places   int
	longest  int64     // of all paths, jitter included
	phases   [][]phase // what becomes of each path, nil if none changes

	payloads    slab[payload]
	locals      slab[local]
	jobs        slab[job]
	streamsSlab slab[stream]
	checks      slab[check]
	verdicts    slab[protocols.Verdicts]
	conns       connTable // last arrival per connection
	admitted    connTable // last admission per connection

	types  []typeInfo // by index; 0 is none
	byTag  [256]*[256]uint16
	groups map[groupKey]*groupInfo

	lastGroup groupKey
	lastInfo  *groupInfo

	cur         stepState
	outs        []output
	envelope    protocols.Envelope
	envelope2   protocols.Envelope
	scratch     []byte
	frame       []byte
	seal        []byte
	sealed      []byte
	parts       []protocols.Part
	tracer      tracer
	event       protocols.Event
	rec         Record
	chargeFn    auth.Charge
	surchargeFn auth.Surcharge

	started bool
	running bool
	booting bool // a node's Start method is running
	stopped bool
	stopAt  int64 // the instant that the run ends with, once stopped
	heard   int64 // time of the event that observers hear of
	err     error
	reason  string
	strict  bool  // faults look at single copies and at stages
	clear   int64 // no fault begins, ends or strikes before; 0 if nobody knows
	// lossless: until then everybody is up and no link drops what both ends are told of.
	lossless bool
	stale    int // copies under way that a crash will have lost
	streams  bool

	scheduler *scheduler // nil where delays decide when messages arrive

	faults  []*faultState
	active  []*faultState
	fx      effects               // of faults, on the message that is being launched
	aborted map[abortKey]struct{} // copies whose sender crashed in the middle
	pushed  []abortKey            // arrivals of the copy that is being launched, in runs with faults
	gaps    map[uint64]uint64     // losses that the receiver has not been told of
	bursts  map[uint64]bool       // whether the last datagram packet was lost, by pair of processes

	// The packet model of Transport TCP.
	flows      slab[flow]
	flowsByKey map[uint64]*flow // open flows
	packets    slab[packet]
	channels   []*channel
	sequence   uint64 // see pushInOrder

	events     uint64
	steps      uint64
	deliveries uint64

	emitted       emitHeap
	emitSeq       uint64
	waiting       slab[waitingEvent]
	lastHeld      *waitingEvent // nil when observers have heard of it
	lastEmitted   emitted       // its time and source
	stoppers      []Stopper     // by observer, nil for most
	stoppable     bool          // there is one
	listeners     []listener
	boundWatchers []protocols.BoundObserver
	watchers      []watcher // of the system
	askers        []protocols.RequestObserver
	asked         protocols.RequestEvent
	told          protocols.SystemEvent // scratch
	bounds        []protocols.Bound     // scratch
	points        map[string]*point     // that are on; nil if none is
	triggered     bool                  // some fault waits for an event
	tracing       *ring
	sinkOn        bool
	meant         protocols.WireMessage // what the protocol of a Byzantine node is sending

	causes    *critical.Recorder // nil without Config.CriticalPathHorizon
	lastSplit critical.Split
}

type typeInfo struct {
	mt *protocols.MessageType
	TypeStats
}

// New builds an empty simulation.
func New(cfg Config) (*Sim, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	s := &Sim{
		cfg: cfg, seed: mix(cfg.Seed + 0x5851f42d4c957f2d), byID: make(map[protocols.NodeID][]int32), groups: make(map[groupKey]*groupInfo),
		aborted: make(map[abortKey]struct{}), gaps: make(map[uint64]uint64), flowsByKey: make(map[uint64]*flow), bursts: make(map[uint64]bool),
	}
	s.tieSeed, s.jitterSeed = s.draw(drawTie, 0, 0, 0), s.draw(drawJitter, -1, -1, 0)
	s.q = new(radix)
	if cfg.heapQueue {
		s.q = new(binaryHeap)
	}
	s.keyring = ringOf(&cfg)
	s.chargeFn, s.surchargeFn = s.charge, s.surcharge
	s.layPaths(cfg.Topology)
	s.openChannels()
	s.types = make([]typeInfo, 1, 64)
	for _, mt := range cfg.Table.Types() {
		pg := s.byTag[mt.Tag>>8]
		if pg == nil {
			pg = new([256]uint16)
			s.byTag[mt.Tag>>8] = pg
		}
		pg[mt.Tag&0xff] = uint16(len(s.types))
		s.types = append(s.types, typeInfo{mt: mt, TypeStats: TypeStats{Name: mt.Name, Tag: mt.Tag}})
	}
	for _, o := range cfg.Observers {
		st, _ := o.(Stopper)
		s.stoppers = append(s.stoppers, st)
		s.stoppable = s.stoppable || st != nil
		if w, ok := o.(protocols.SendObserver); ok {
			s.listeners = append(s.listeners, listener{w, st})
		}
		if w, ok := o.(protocols.BoundObserver); ok {
			s.boundWatchers = append(s.boundWatchers, w)
		}
		if w, ok := o.(protocols.SystemObserver); ok {
			s.watchers = append(s.watchers, watcher{w, st})
		}
		if w, ok := o.(protocols.RequestObserver); ok {
			s.askers = append(s.askers, w)
		}
	}
	if err := s.switchOn(cfg.Points); err != nil {
		return nil, err
	}
	if cfg.CriticalPathHorizon > 0 {
		s.causes = critical.NewRecorder(cfg.CriticalPathHorizon)
	}
	if !cfg.NoRing {
		s.tracing = newRing(RingRecords)
	}
	for i := range cfg.Faults {
		if err := cfg.Faults[i].check(cfg.Transport); err != nil {
			return nil, fmt.Errorf("netsim: fault %d: %w", i, err)
		}
	}
	return s, nil
}

// typeOf returns the index of a message type, 0 for none.
func (s *Sim) typeOf(t protocols.Tag) uint16 {
	if pg := s.byTag[t>>8]; pg != nil {
		return pg[t&0xff]
	}
	return 0
}

// AppScheme returns this run's signature scheme for application accounts.
func (s *Sim) AppScheme() protocols.AppScheme { return s.keyring.App() }

// Now returns the current virtual time.
func (s *Sim) Now() protocols.Time { return protocols.Time(s.now) }

// Stop ends the run at the current instant, which for an observer is the time of the event being reported. Steps that
// begin at this instant still run, and later ones do not. If the caller is an observer that is not a Stopper, mode Fast
// may already have advanced slightly further. Stats reports reason.
func (s *Sim) Stop(reason string) {
	if s.stopped || s.agendas.stopLater(max(s.now, s.heard), reason) {
		return
	}
	s.stop(reason)
}

func (s *Sim) stop(reason string) {
	s.stopped, s.reason = true, reason
	s.stopAt = max(s.now, s.heard)
	if !s.running {
		s.stopAt = s.now - 1
	}
}

func (s *Sim) fail(err error) {
	if s.err == nil {
		s.err = err
	}
	if !s.stopped {
		s.stop(err.Error())
	}
}

// start resolves the modes when everything has been added.
func (s *Sim) start() error {
	if len(s.procs) == 0 {
		return errors.New("netsim: nothing to run; add hosts and nodes first")
	}
	top := -1
	for _, p := range s.procs {
		if p.node.IsReplica() {
			top = max(top, int(p.node))
		}
	}
	if top < 1<<16 {
		s.replicas = make([][]int32, top+1)
		for _, p := range s.procs {
			if p.node.IsReplica() {
				s.replicas[p.node] = s.byID[p.node]
			}
		}
	}
	s.conns.procs, s.admitted.procs = len(s.procs), len(s.procs)
	s.strict = len(s.cfg.Faults) > 0 || s.cfg.Interactive || s.cfg.Manual || s.cfg.Priorities != nil
	if s.cfg.Transport == TCP { // acknowledgements and channels affect a host at any time, so no work is done early
		s.strict, s.cfg.Mode = true, Exact
	}
	for _, h := range s.hosts {
		free := cpuFree(h.prof)
		h.shared = h.lanes > 1
		// Where processes have less than two cores each they have one thread each.
		if h.turns.on = h.wake != nil && len(h.procs) > 1 && len(h.cores) < 2*len(h.procs); h.turns.on {
			h.turns.holder = make([]*proc, len(h.cores))
		}
		h.parallel = !free && len(h.cores) > 1 && !h.turns.on
		if s.cfg.Sched == Fair && h.shared {
			return fmt.Errorf("netsim: sched Fair needs one lane per host; %s has %d: choose FIFO", h.name, h.lanes)
		}
		exactNeeded := h.lanes > 1 || h.parallel || s.strict
		switch s.cfg.Mode {
		case Auto:
			// A trace shows which message waits for which, and a caller that bounds the inbox wants
			// to see the effect.
			h.ahead = h.lanes == 1 && !h.parallel && s.cfg.Sink == nil && s.cfg.Inbox >= DefaultInbox
			h.fast = !exactNeeded && h.ahead
		case Fast:
			if exactNeeded {
				return fmt.Errorf("netsim: mode Fast needs one lane and one core per host; %s has %d lanes and %d cores: choose Auto or Exact", h.name, h.lanes, len(h.cores))
			}
			h.fast, h.ahead = true, true
		}
		h.txLimit, h.rxLimit = limit(h.link.Queue, h.tx.rate), limit(h.link.Queue, h.rx.rate)
	}
	// A stream knows the path of a copy before it knows when that departs.
	s.streams = s.cfg.Transport == Stream && !s.strict && s.phases == nil && (s.cfg.Streams == StreamsOn || s.cfg.Streams == StreamsAuto && len(s.procs) >= StreamsFrom)
	if err := errors.Join(s.startFaults(), s.startPriorities()); err != nil {
		return err
	}
	s.planWindows()
	for _, p := range s.procs {
		s.boot(p)
	}
	s.sinkOn = s.cfg.Sink != nil
	if in, ok := s.cfg.Sink.(TraceIntroducer); ok {
		in.Introduce(s.Nodes())
	}
	return nil
}

// cpuFree reports whether a profile charges nothing for CPU time.
func cpuFree(p *profile.Profile) bool {
	if p == nil {
		return true
	}
	q := *p
	q.Fsync, q.PerRecord, q.DiskPerByte, q.SlowSyncs = 0, 0, 0, nil
	return q.Free()
}

// limit is the time that a queue of so many bytes takes at a rate.
func limit(queue int64, rate uint64) int64 {
	if rate == 0 || queue > 1<<50 {
		return 1<<63 - 1
	}
	q, _ := serial(queue, rate)
	return int64(q)
}

// boot queues the start of all lanes of a process, before anything else.
func (s *Sim) boot(p *proc) {
	for _, l := range p.lanes {
		l.insert(item{ready: s.now, kind: itemStart, ep: p.eps[0], src: -1})
		s.wake(l, max(s.now, l.busy))
	}
}

// Run advances to the given time, exclusive: events at that time belong to the next Run. It returns early after Stop,
// and with the first error of the model (a protocol that breaks the contract, a full log).
func (s *Sim) Run(until protocols.Time) error {
	if s.err != nil {
		return s.err
	}
	if int64(until) < s.now {
		return fmt.Errorf("netsim: Run until %d ns, but it is %d ns already", until, s.now)
	}
	if int64(until) > endOfTime {
		return fmt.Errorf("netsim: Run until %d ns; a run ends at %d ns (36 years) at the latest", until, endOfTime)
	}
	s.until = int64(until)
	if !s.started {
		s.started = true
		if err := s.start(); err != nil {
			s.err = err
			return err
		}
	}
	s.running = true
	if s.agendas.on {
		s.loopInWindows()
	} else {
		s.loop()
	}
	s.running = false
	if s.stopped {
		s.rewind()
		return s.err
	}
	s.now = s.until
	return s.err
}

// loop handles what comes before s.until, or until the run is stopped.
func (s *Sim) loop() {
	q, isRadix := s.q.(*radix)
	for s.err == nil {
		var at int64
		var ok bool
		if isRadix {
			at, ok = q.peek()
		} else {
			at, ok = s.q.peek()
		}
		more := ok && at < s.until
		if len(s.emitted) > 0 {
			next := s.until - 1
			if more {
				next = at
			}
			if s.flushEmitted(next) {
				continue // a fault that waited for one of them may be the next event now
			}
		}
		if !more || s.stopped && at > s.stopAt {
			return
		}
		var e event
		if isRadix {
			e = q.pop()
		} else {
			e = s.q.pop()
		}
		s.now = at
		s.events++
		s.dispatch(&e)
	}
}

// rewind takes out of the trace what fast mode executed ahead of a time that the
// run was stopped before.
func (s *Sim) rewind() {
	s.now = max(s.now, s.stopAt)
	for _, l := range s.lanes {
		r := &l.ahead
		for i := range r.count {
			x := r.nth(i)
			if x.start <= s.stopAt {
				continue
			}
			c := &l.proc.chain
			c.h = x.chain
			c.steps -= uint64(r.count - i)
			for len(c.points) > 0 && c.points[len(c.points)-1].Steps > c.steps {
				c.points = c.points[:len(c.points)-1]
			}
			r.count = i
			break
		}
	}
}

func (s *Sim) dispatch(e *event) {
	switch e.kind & 0xff {
	case evArrive:
		s.arrive(e.ref, e.src, e.dst, e.key, e.kind&^0xff)
	case evEnter:
		s.onEnter(e)
	case evWake:
		s.onWake(s.lanes[e.dst])
	case evStream:
		s.onStream(e)
	case evYield:
		pl := s.payloads.get(e.ref)
		s.travel(e.ref, pl, e.dst, s.path(pl.src, e.dst), e.at+1, e.kind&^0xff, s.eps[e.src].host.seqOf(pl, e))
	case evReady:
		s.runJob(e.ref)
	case evDepart:
		s.onDepart(e)
	case evAppend:
		s.onAppend(s.lanes[e.src], uint32(e.dst))
	case evSynced:
		s.onSynced(s.hosts[e.src])
	case evCheck:
		s.onCheck(e.ref)
	case evFault:
		s.onFault(e.ref, e.dst)
	case evNotice:
		s.onNotice(e)
	case evPick:
		s.onPick()
	case evCalm:
		s.calm()
	case evTurn:
		s.onTurn(s.procs[e.dst], e.ref)
	case evPacket:
		s.forward(s.packets.get(e.ref))
	case evFlush, evPort, evAck, evProbe, evBus, evChannel:
		s.onAlarm(e)
	case evDiskStop:
		s.onDiskStop(s.procs[e.src], uint32(e.dst))
	default:
		panic(fmt.Sprintf("netsim: unknown event %+v", *e))
	}
}

// Finish notifies the observers that the run is over and returns the violations they found, in the order of
// Config.Observers.
func (s *Sim) Finish() []protocols.Violation {
	s.lastBounds()
	var out []protocols.Violation
	for _, o := range s.cfg.Observers {
		out = append(out, o.Finish(protocols.Time(s.now))...)
	}
	return out
}
