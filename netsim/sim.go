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

// Kinds of event. Each comment also gives the meaning of the event's fields ref, src and dst, where it depends on the
// kind.
const (
	evArrive          = iota + 1 // the first packet of a message copy reaches the receiver's NIC; ref: payload
	evReceived                   // a message copy has been fully received and goes to admission; ref: payload
	evWake                       // a lane checks its inbox and timers; dst: lane
	evSendReady                  // the next message copy of a send job is ready for the NIC; ref: job
	evDepart                     // the first packet of a message copy departs; ref: payload
	evPropagate                  // the jitter of a message is drawn, just before its earliest arrival; ref: payload
	evBroadcastStream            // the next copy of a broadcast stream is due; ref: stream
	evLogAppend                  // log records reach the disk's queue; src: lane, dst: incarnation
	evSynced                     // a disk sync completes; src: host
	evSignatureCheck             // a signature check reaches the cores; ref: check
	evFault                      // a fault begins (dst 0) or ends (dst 1); ref: fault
	evNotice                     // a rate-limited notice is due; src: process, ref: notice
	evDiskFailure                // a process whose disk failed stops; src: process, dst: incarnation
	evNextDelivery               // the priority scheduler picks the next message to deliver
	evEndPriorities              // priority scheduling ends
	evRunProcess                 // a process that holds a core runs its next step; dst: process, ref: generation
	evPacket                     // a packet completes a hop; ref: packet
	evFlush                      // alarm: a flow has new data; ref: flow
	evPortReady                  // alarm: a link can take the next segment; ref: host
	evAck                        // alarm: an acknowledgement is due; ref: flow
	evProbeTimer                 // alarm: a retransmission timer expires; ref: flow
	evBusTransferDone            // alarm: a packet has crossed a Wi-Fi bus; ref: host
	evChannel                    // alarm: a Wi-Fi transmission begins or ends; ref: channel
)

// Salts for Sim.tieKey, one per kind of event source.
const (
	saltArrive uint64 = (iota + 1) << 16
	saltSendReady
	saltDepart
	saltPropagate
	saltLocal
	saltWake
	saltTimer
	saltDisk
	saltSignatureCheck
	saltNotice
	saltRunProcess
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

	// The event loop.
	queue    queue
	windows  windowQueues // per-host queues, which replace Sim.queue in large runs without faults
	now      int64
	runUntil int64 // end of the current Run call, exclusive
	status   runStatus
	counts   struct{ events, steps, deliveries uint64 }
	poller   poller

	// trackInFlight is set if faults, a scheduler or TCP can affect individual copies of a message in flight.
	trackInFlight       bool
	useBroadcastStreams bool // broadcasts may be queued as one broadcastStream per place

	// The simulated system. Hosts, processes, lanes and endpoints are indexed by their ids.
	hosts []*host
	// lastProfile caches the profile derived for the last host added. Hosts of one kind then share a single copy, which
	// stays in the CPU cache.
	lastProfile struct{ given, derived *profile.Profile }
	procs       []*proc
	lanes       []*lane
	endpoints   []endpoint
	directory   nodeDirectory

	// Messages and the network.
	paths     pathTable
	slabs     eventSlabs
	conns     connectionState
	types     []typeInfo        // index 0 is reserved for unknown tags
	typeByTag [256]*[256]uint16 // index into types, by the high and low byte of the tag
	groups    groupCache
	tcp       packetModel
	meters    linkMeters
	scheduler *deliveryScheduler // nil if delays determine the delivery order

	snapshotParts snapshotParts

	// The current step.
	current        stepState
	outputs        []output
	scratch        scratchSpace
	chargeCPU      auth.Charge
	chargeExtraCPU auth.Surcharge

	// Fault injection.
	faults     faultPlan
	inFlight   inFlightFaults
	failpoints map[string]*failpoint // enabled failpoints by name; nil if there are none

	// Observation.
	observers        observerSet
	deferredEvents   deferredEvents
	trace            traceOutput
	causalGraph      *critical.Recorder // nil without Config.CriticalPathHorizon
	lastCriticalPath critical.Split
}

// runStatus is the lifecycle of a run. started, stopped and err are set once and never cleared.
type runStatus struct {
	started    bool
	running    bool // Run is processing events
	booting    bool // a node's Start method is running
	stopped    bool
	stopAt     int64 // last instant of a stopped run
	stopReason string
	err        error
}

// scratchSpace holds reusable values that keep the event path free of allocations. Each is valid only until its next
// use.
type scratchSpace struct {
	envelope protocols.Envelope // passed to Node.Receive
	// admissionEnvelope is passed to MessageType.Lane and Parts. It is separate from the envelope field, because Lane
	// can be called while a handler is using that field.
	admissionEnvelope protocols.Envelope

	body, frame     []byte
	seal, sealInput []byte
	parts           []protocols.Part
	hasher          contentHasher
	event           protocols.Event
	record          Record
	requestEvent    protocols.RequestEvent
	systemEvent     protocols.SystemEvent
	bounds          []protocols.Bound
}

// typeInfo is a message type with its counters.
type typeInfo struct {
	msgType *protocols.MessageType
	TypeStats
}

// New builds an empty simulation.
func New(cfg Config) (*Sim, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	s := &Sim{
		cfg:       cfg,
		seed:      mix64(cfg.Seed + 0x5851f42d4c957f2d),
		directory: nodeDirectory{byID: make(map[protocols.NodeID][]int32)},
		groups:    groupCache{byKey: make(map[groupKey]*groupInfo)},
		inFlight:  inFlightFaults{abortedArrivals: make(map[arrivalID]struct{}), unreportedLosses: make(map[uint64]uint64)},
		tcp:       packetModel{openFlows: make(map[uint64]*flow)},
		conns:     connectionState{inLossBurst: make(map[uint64]bool)},
	}
	s.tieSeed, s.jitterSeed = s.draw(drawTieBreak, 0, 0, 0), s.draw(drawJitter, -1, -1, 0)
	s.queue = new(radixHeap)
	if cfg.useBinaryHeap {
		s.queue = new(binaryHeap)
	}
	s.keyring = keyringOf(&cfg)
	s.chargeCPU, s.chargeExtraCPU = s.charge, s.surcharge
	s.paths.load(cfg.Topology)
	s.openChannels()
	s.openUplinks()
	s.types = make([]typeInfo, 1, 64)
	for _, mt := range cfg.Table.Types() {
		pg := s.typeByTag[mt.Tag>>8]
		if pg == nil {
			pg = new([256]uint16)
			s.typeByTag[mt.Tag>>8] = pg
		}
		pg[mt.Tag&0xff] = uint16(len(s.types))
		s.types = append(s.types, typeInfo{msgType: mt, TypeStats: TypeStats{Name: mt.Name, Tag: mt.Tag}})
	}
	for _, o := range cfg.Observers {
		s.observers.add(o)
	}
	if err := s.enableFailpoints(cfg.Points); err != nil {
		return nil, err
	}
	if cfg.CriticalPathHorizon > 0 {
		s.causalGraph = critical.NewRecorder(cfg.CriticalPathHorizon)
	}
	if !cfg.NoRing {
		s.trace.ring = newRecordRing(RingRecords)
	}
	for i := range cfg.Faults {
		if err := cfg.Faults[i].check(cfg.Transport); err != nil {
			return nil, fmt.Errorf("netsim: fault %d: %w", i, err)
		}
	}
	return s, nil
}

// typeIndex returns the index of a message type in s.types, or 0 if the tag is unknown.
func (s *Sim) typeIndex(t protocols.Tag) uint16 {
	if pg := s.typeByTag[t>>8]; pg != nil {
		return pg[t&0xff]
	}
	return 0
}

// AppScheme returns this run's signature scheme for application accounts.
func (s *Sim) AppScheme() protocols.AppScheme { return s.keyring.App() }

// Now returns the current virtual time.
func (s *Sim) Now() protocols.Time { return protocols.Time(s.now) }

// Stop ends the run at the current instant, and Stats.Stopped then holds the reason. Steps that begin at this instant
// still run; later ones do not. If an observer calls Stop, the instant is the time of the event being reported. In mode
// Fast, the run may already be slightly past that time, unless the observer implements Stopper.
func (s *Sim) Stop(reason string) {
	if s.status.stopped || s.windows.deferStop(max(s.now, s.observers.eventTime), reason) {
		return
	}
	s.stop(reason)
}

func (s *Sim) stop(reason string) {
	s.status.stopped, s.status.stopReason = true, reason
	s.status.stopAt = max(s.now, s.observers.eventTime)
	if !s.status.running {
		s.status.stopAt = s.now - 1
	}
}

// fail stops the run. Run returns the first such error.
func (s *Sim) fail(err error) {
	if s.status.err == nil {
		s.status.err = err
	}
	if !s.status.stopped {
		s.stop(err.Error())
	}
}

// start selects the simulation modes and boots all processes. The first Run calls it.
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
		s.directory.replicas = make([][]int32, top+1)
		for _, p := range s.procs {
			if p.node.IsReplica() {
				s.directory.replicas[p.node] = s.directory.byID[p.node]
			}
		}
	}
	s.meters.hosts = make([]struct{ up, down linkMeter }, len(s.hosts))
	s.conns.lastArrival, s.conns.lastAdmission = newConnTable(s.procs), newConnTable(s.procs)
	s.trackInFlight = len(s.cfg.Faults) > 0 || s.cfg.Interactive || s.cfg.Manual || s.cfg.Priorities != nil
	// With TCP, acknowledgements and Wi-Fi channels can affect a host at any time. No work can therefore be done early.
	if s.cfg.Transport == TCP {
		s.trackInFlight, s.cfg.Mode = true, Exact
	}
	for _, h := range s.hosts {
		free := hasNoCPUCosts(h.profile)
		h.sharedNIC = h.laneCount > 1
		// With fewer than two cores per process, processes are single-threaded and time-sliced.
		h.sched.enabled = h.wakeCosts != nil && len(h.procs) > 1 && len(h.cpu.busyUntil) < 2*len(h.procs)
		if h.sched.enabled {
			h.sched.running = make([]*proc, len(h.cpu.busyUntil))
		}
		h.parallelAdmission = !free && len(h.cpu.busyUntil) > 1 && !h.sched.enabled
		if s.cfg.Sched == Fair && h.sharedNIC {
			return fmt.Errorf("netsim: sched Fair needs one lane per host; %s has %d: choose FIFO", h.name, h.laneCount)
		}
		exactNeeded := h.laneCount > 1 || h.parallelAdmission || s.trackInFlight
		switch s.cfg.Mode {
		case Auto:
			// Handling messages early bypasses the inbox. It is therefore disabled if a trace sink needs to see the
			// queueing, or if the caller has lowered the inbox limit.
			h.mayRunEarly = h.laneCount == 1 && !h.parallelAdmission && s.cfg.Sink == nil && s.cfg.Inbox >= DefaultInbox
			h.fastMode = !exactNeeded && h.mayRunEarly
		case Fast:
			if exactNeeded {
				return fmt.Errorf("netsim: mode Fast needs one lane and one core per host; %s has %d lanes and %d cores: choose Auto or Exact",
					h.name, h.laneCount, len(h.cpu.busyUntil))
			}
			h.fastMode, h.mayRunEarly = true, true
		}
		h.maxTxBacklog, h.maxRxBacklog = drainTime(h.link.Queue, h.tx.rate), drainTime(h.link.Queue, h.rx.rate)
		if h.link.Buffer > 0 && s.cfg.Transport == TCP {
			h.maxRxBacklog = drainTime(h.link.Buffer, h.rx.rate)
		}
	}
	// A broadcastStream looks up a recipient's network path before the departure time is known, so it can be used only
	// if paths never change.
	s.useBroadcastStreams = s.cfg.Transport == Stream && !s.trackInFlight && s.paths.phases == nil &&
		(s.cfg.Streams == StreamsOn || s.cfg.Streams == StreamsAuto && len(s.procs) >= StreamsFrom)
	if err := errors.Join(s.startFaults(), s.startDeliveryScheduler()); err != nil {
		return err
	}
	s.planLookaheadWindows()
	for _, p := range s.procs {
		s.boot(p)
	}
	s.trace.hasSink = s.cfg.Sink != nil
	if in, ok := s.cfg.Sink.(TraceIntroducer); ok {
		in.Introduce(s.Nodes())
	}
	return nil
}

// hasNoCPUCosts reports whether a profile charges nothing for CPU time.
func hasNoCPUCosts(p *profile.Profile) bool {
	if p == nil {
		return true
	}
	q := *p
	q.Fsync, q.PerRecord, q.DiskPerByte, q.SlowSyncs = 0, 0, 0, nil
	return q.Free()
}

// boot queues the Start call of every lane of a process, ahead of any other input.
func (s *Sim) boot(p *proc) {
	for _, l := range p.lanes {
		l.inbox.insert(inboxItem{readyAt: s.now, kind: itemStart, endpoint: p.endpoints[0], src: -1})
		s.scheduleWake(l, max(s.now, l.busyUntil))
	}
}

// Run advances to the given time, exclusive: events at that time belong to the next Run. It returns early after Stop,
// and with the first error of the model (a protocol that breaks the contract, a full log).
func (s *Sim) Run(until protocols.Time) error {
	if s.status.err != nil {
		return s.status.err
	}
	if int64(until) < s.now {
		return fmt.Errorf("netsim: Run until %d ns, but it is %d ns already", until, s.now)
	}
	if int64(until) > endOfTime {
		return fmt.Errorf("netsim: Run until %d ns; a run ends at %d ns (36 years) at the latest", until, endOfTime)
	}
	s.runUntil = int64(until)
	if !s.status.started {
		s.status.started = true
		if err := s.start(); err != nil {
			s.status.err = err
			return err
		}
	}
	s.status.running = true
	if s.windows.enabled {
		s.loopInWindows()
	} else {
		s.loop()
	}
	s.status.running = false
	if s.status.stopped {
		s.dropStepsAfterStop()
		return s.status.err
	}
	s.now = s.runUntil
	return s.status.err
}

// loop processes events until s.runUntil is reached or the run is stopped.
func (s *Sim) loop() {
	q, isRadix := s.queue.(*radixHeap)
	for s.status.err == nil {
		var at int64
		var ok bool
		if isRadix {
			at, ok = q.peek()
		} else {
			at, ok = s.queue.peek()
		}
		more := ok && at < s.runUntil
		if len(s.deferredEvents.heap) > 0 {
			next := s.runUntil - 1
			if more {
				next = at
			}
			if s.reportDeferredEvents(next) {
				continue // a reported event may have triggered a fault, which could be the next event
			}
		}
		if !more || s.status.stopped && at > s.status.stopAt {
			return
		}
		var e event
		if isRadix {
			e = q.pop()
		} else {
			e = s.queue.pop()
		}
		s.now = at
		s.counts.events++
		s.dispatch(&e)
		s.pollIfDue()
	}
}

// dropStepsAfterStop removes from the hash chains the steps that were executed early and start after the stop time.
func (s *Sim) dropStepsAfterStop() {
	s.now = max(s.now, s.status.stopAt)
	for _, l := range s.lanes {
		r := &l.earlySteps
		for i := range r.count {
			x := r.nth(i)
			if x.start <= s.status.stopAt {
				continue
			}
			c := &l.proc.hashChain
			c.hash = x.hashBefore
			c.steps -= uint64(r.count - i)
			for len(c.checkpoints) > 0 && c.checkpoints[len(c.checkpoints)-1].Steps > c.steps {
				c.checkpoints = c.checkpoints[:len(c.checkpoints)-1]
			}
			r.count = i
			break
		}
	}
}

func (s *Sim) dispatch(e *event) {
	switch e.kind & 0xff {
	case evArrive:
		s.onArrive(e.ref, e.src, e.dst, e.key, e.kind&^0xff)
	case evReceived:
		s.onReceived(e)
	case evWake:
		s.onWake(s.lanes[e.dst])
	case evBroadcastStream:
		s.onBroadcastStream(e)
	case evPropagate:
		pl := s.slabs.payloads.get(e.ref)
		s.propagate(e.ref, pl, e.dst, s.path(pl.src, e.dst), e.at+1, e.kind&^0xff,
			s.endpoints[e.src].host.transmitSeqOf(pl, e))
	case evSendReady:
		s.runSendJob(e.ref)
	case evDepart:
		s.onDepart(e)
	case evLogAppend:
		s.onAppend(s.lanes[e.src], uint32(e.dst))
	case evSynced:
		s.onSynced(s.hosts[e.src])
	case evSignatureCheck:
		s.onSignatureCheck(e.ref)
	case evFault:
		s.onFault(e.ref, e.dst)
	case evNotice:
		s.onNotice(e)
	case evNextDelivery:
		s.onNextDelivery()
	case evEndPriorities:
		s.endPriorityScheduling()
	case evRunProcess:
		s.onRunProcess(s.procs[e.dst], e.ref)
	case evPacket:
		s.forwardPacket(s.tcp.packets.get(e.ref))
	case evFlush, evPortReady, evAck, evProbeTimer, evBusTransferDone, evChannel:
		s.onAlarm(e)
	case evDiskFailure:
		s.onDiskFailure(s.procs[e.src], uint32(e.dst))
	default:
		panic(fmt.Sprintf("netsim: unknown event %+v", *e))
	}
}

// Finish notifies the observers that the run is over and returns the violations they found, in the order of
// Config.Observers.
func (s *Sim) Finish() []protocols.Violation {
	s.checkAllBounds()
	var out []protocols.Violation
	for _, o := range s.cfg.Observers {
		out = append(out, o.Finish(protocols.Time(s.now))...)
	}
	return out
}
