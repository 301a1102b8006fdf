// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Three questions about a replica, each stricter than the one before. A supervisor that restarts dead replicas
// asks Alive. Neither peers nor quorum play a part in it: after an outage of all replicas, the supervisor
// would kill each of them before the others are there. An operator who restarts one replica after the other
// asks CaughtUp.
const (
	// Alive: every lane has answered within 10 s.
	Alive = "alive"
	// CanServe: the replica takes part in a view, is connected to a quorum, and its log is written.
	CanServe = "ready"
	// CaughtUp: it can serve, and is no more than one checkpoint interval behind the others.
	CaughtUp = "caught-up"
)

// Starting is the answer of a running replica before it is up, and while it stops.
const Starting = "starting or stopping"

// questions maps each question to the path at which a replica answers it.
var questions = map[string]string{Alive: "/healthz", CanServe: "/readyz", CaughtUp: "/caughtup"}

const (
	probeEvery = time.Second
	// patience is how long a lane, or the disk, may take to answer a probe.
	patience = 10 * time.Second
)

// hostView is the part of a host that health depends on.
type hostView interface {
	// Responsive returns how many other members are connected and not frozen.
	Responsive() int
	// Probe calls answered when all lanes have handled the probe, and written when everything that they logged
	// before is durable.
	Probe(answered, written func())
}

// heights is implemented by hosts whose peers tell them their positions.
type heights interface {
	// Heights returns for every replica the last position that it reported as executed, or 0 if it reported
	// none.
	Heights() []uint64
}

// health answers the questions.
type health struct {
	host  hostView
	stand *stand
	// height is the last position that the replica has executed.
	height *atomic.Uint64
	self   int
	// size of the cluster, which may change.
	size *atomic.Pointer[size]
	// The replica may be interval behind the others.
	interval uint64

	up                atomic.Bool
	born              time.Time
	answered, written atomic.Int64 // the last time, in ns since born; 0 is not yet

	onTick func() // if set, watch calls it once per probeEvery
}

// Quorum returns how many replicas a protocol needs to make progress: a majority for protocols that withstand
// crashes only, or lies only while the network works.
func Quorum(e *protocols.Entry, n, f int) int { return e.QuorumSize(n, f) }

// newHealth returns the health of a replica that is not up yet.
func newHealth(e *protocols.Entry, c *protocols.Config, h hostView, s *stand, height *atomic.Uint64, at *atomic.Pointer[size]) *health {
	x := &health{
		host: h, stand: s, height: height, self: int(c.Self), size: at,
		interval: defaultInterval, born: time.Now(),
	}
	if slices.ContainsFunc(e.Options, func(o protocols.Option) bool { return o.Name == "checkpoint" }) {
		x.interval = uint64(c.Options.Int("checkpoint"))
	}
	return x
}

// others says how many others a quorum takes beside the replica, and how many of them have to have reached a position so that it counts.
func (x *health) others() (peers, weak int) {
	at := x.size.Load()
	peers = at.quorum - 1
	return peers, min(protocols.WeakQuorum(at.f), peers) // f of 2f+1 replicas may be down, which leaves f others
}

// defaultInterval is for protocols without an option for it. Intervals are counted in slots, of
// which each holds a request or more.
const defaultInterval = 128

// watch probes the host until ctx is done.
func (x *health) watch(ctx context.Context) {
	t := time.NewTicker(probeEvery)
	defer t.Stop()
	var lanes, disk atomic.Bool // a probe is under way
	note := func(at *atomic.Int64, open *atomic.Bool) func() {
		return func() {
			at.Store(max(int64(time.Since(x.born)), 1))
			open.Store(false)
		}
	}
	for {
		if lanes.CompareAndSwap(false, true) {
			var written func()
			if disk.CompareAndSwap(false, true) {
				written = note(&x.written, &disk)
			}
			x.host.Probe(note(&x.answered, &lanes), written)
		}
		select {
		case <-t.C:
			if x.onTick != nil {
				x.onTick()
			}
		case <-ctx.Done():
			return
		}
	}
}

// late returns the time since the last answer to a probe, and whether it is too long.
func (x *health) late(at *atomic.Int64) (time.Duration, bool) {
	ago := time.Since(x.born) - time.Duration(at.Load())
	return ago.Truncate(time.Second), at.Load() > 0 && ago > patience
}

// alive returns nil also while the replica reads its log, however long that takes.
func (x *health) alive() error {
	if ago, late := x.late(&x.answered); late && x.up.Load() {
		return fmt.Errorf("a lane has not responded for %s", ago)
	}
	return nil
}

func (x *health) ready() error {
	if !x.up.Load() || x.answered.Load() == 0 {
		return errors.New(Starting)
	}
	if err := x.alive(); err != nil {
		return err
	}
	if ago, late := x.late(&x.written); late || x.written.Load() == 0 {
		return fmt.Errorf("the log has not been written for %s", ago)
	}
	if x.size.Load().removed {
		return errors.New("this replica was removed from the cluster")
	}
	if peers, _ := x.others(); x.host.Responsive() < peers {
		return fmt.Errorf("connected to %d other replicas that respond; a quorum needs %d", x.host.Responsive(), peers)
	}
	if view, _, part := x.stand.now(); !part {
		hint := ""
		if x.stand.learning() {
			hint = ". After a disk loss, most protocols must first order new requests"
		}
		return fmt.Errorf("not participating in a view yet; the last known view is %d%s", view, hint)
	}
	return nil
}

func (x *health) caughtUp() error {
	if err := x.ready(); err != nil {
		return err
	}
	h, ok := x.host.(heights)
	if !ok {
		return errors.New("this program does not track the heights of its peers")
	}
	list := slices.Clone(h.Heights())
	if x.self < len(list) {
		list = slices.Delete(list, x.self, x.self+1)
	}
	slices.Sort(list)
	own, told := x.height.Load(), uint64(0)
	_, weak := x.others()
	if weak > 0 && weak <= len(list) {
		told = list[len(list)-weak]
	}
	// All others report 0 where nothing was executed yet, but also in the first moments.
	if told == 0 && weak > 0 && (own > 0 || time.Since(x.born) < patience) {
		return fmt.Errorf("%d peers %w", weak, errSilent)
	}
	if own+x.interval < told {
		return fmt.Errorf("has executed %d requests, but %d peers have executed %d", own, weak, told)
	}
	return nil
}

// errSilent is the cause when the others have not reported their positions yet.
var errSilent = errors.New("have not reported their height yet")

// behind says why the replica has not caught up, or does not know whether it has; "" if it has. A replica that
// never ran before has nothing to catch up with as long as no other one reports a position.
func (x *health) behind() string {
	err := x.caughtUp()
	if err == nil || errors.Is(err, errSilent) && x.stand.neverRan() && x.height.Load() == 0 {
		return ""
	}
	return err.Error()
}

// inquiry is a question with what is answered if there is nothing against it.
type inquiry struct {
	name, yes string
	ask       func() error
}

func (x *health) questions() []inquiry {
	return []inquiry{{Alive, "ok", x.alive}, {CanServe, "ready", x.ready}, {CaughtUp, "caught up", x.caughtUp}}
}

// serve adds the paths of the questions to a site.
func (x *health) serve(mux *http.ServeMux) {
	for _, q := range x.questions() {
		mux.HandleFunc("GET "+questions[q.name], x.answers(q.yes, q.ask))
	}
}

// answers returns the handler for one question: its answer is yes, or the reason against it.
func (x *health) answers(yes string, ask func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		switch err := ask(); {
		case err != nil:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case !x.up.Load():
			fmt.Fprintln(w, Starting)
		default:
			fmt.Fprintln(w, yes)
		}
	}
}
