// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/internal/proxy"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Quota defines how many requests a Backup commits before it ends. It starts at First and is multiplied by Growth for
// each consecutive Backup, up to Cap. It returns to First when a fast instance makes progress, which needs all
// replicas. After an abort for low load, the quota is 1.
type Quota struct{ First, Growth, Cap uint64 }

// DefaultQuota is 1, 2, 4, ... 2048. It applies only if the option switching is doubling.
var DefaultQuota = Quota{First: 1, Growth: 2, Cap: 2048}

// forStreak returns the quota of a Backup that follows streak consecutive Backups.
func (q Quota) forStreak(streak uint32) uint64 {
	k := q.First
	for ; streak > 0 && k < q.Cap && q.Growth > 1; streak-- {
		k *= q.Growth
	}
	return max(1, min(k, q.Cap))
}

// Over returns a Backup that wraps a total-order protocol. The protocol's options are prefixed with its name and "_".
func Over(inner protocols.Entry, q Quota) abstract.Kind {
	k := abstract.Kind{
		Name: "backup", Doc: "commits a number of requests through " + inner.Name + ", even under faults, and then aborts",
		Delays: func(int, int) int { return 10 },
		Final:  true, SharesBatches: true, Inner: &inner, Points: inner.Points,
		NewInstance: func(x *abstract.Replica) abstract.Instance {
			return &instance{replica: x, innerProtocol: &inner, quota: q}
		},
		NewCaller: func(c *abstract.Client) abstract.Caller { return newCaller(c, &inner) },
	}
	if q == DefaultQuota {
		k.Options = append(k.Options, switchingOption())
	}
	for _, o := range inner.Options {
		if _, ok := fixedOptions[o.Name]; !ok && !slices.Contains(inheritedOptions, o.Name) {
			o.Name = optionPrefix(&inner) + o.Name
			k.Options = append(k.Options, o)
		}
	}
	return k
}

// fixedOptions are options of the inner protocol that users cannot set. They disable its block certification, which is
// unnecessary because the inner protocol only orders opaque requests.
var fixedOptions = map[string]int64{"block": 0, "certificates": smr.CertificatesKept}

// inheritedOptions are options of the composition that also apply to the inner protocol.
var inheritedOptions = []string{"log", edge.Name}

func optionPrefix(inner *protocols.Entry) string { return inner.Name + "_" }

// innerConfig returns the configuration of the inner protocol.
func innerConfig(c *protocols.Config, inner *protocols.Entry, app func() protocols.Application) *protocols.Config {
	values := maps.Clone(fixedOptions)
	for _, name := range inheritedOptions {
		values[name] = int64(c.Options.Int(name))
	}
	in := *c
	in.Options = c.Options.Nested(optionPrefix(inner), inner.Options, values)
	in.NewApplication, in.Readers, in.Keepers, in.Inherited, in.Journal = app, nil, nil, nil, nil
	in.OnStateSize, in.OnStateChange, in.OnIncarnation = nil, nil, nil
	return &in
}

// instance is the replica side of all Backups. They share one long-lived inner protocol, and each Backup is a section
// of its total order. A new inner protocol per Backup would have to replace a crashed primary every time.
type instance struct {
	abstract.Plain
	replica       *abstract.Replica
	innerProtocol *protocols.Entry
	quota         Quota
	innerReplica  protocols.Node
	log           *orderLog // the log from which requests are delivered
	// newestLog is the log that the inner protocol created last. It becomes the current log when the inner protocol
	// reports a state transfer.
	newestLog  *orderLog
	delivering bool
	// backlogTimer is set while the delivery of a long backlog pauses.
	backlogTimer protocols.TimerID
	// hasView is set once the inner protocol has reported a view. recovering is set while it recovers from a disk loss.
	hasView, recovering bool
	isNewPrimary        bool
	limitsBundles       bool

	// env, config and innerMessages belong to the inner protocol. innerMessages is nil unless switching is adaptive.
	env           protocols.Env
	config        *protocols.Config
	innerMessages *protocols.MessageTable
	lastCommand   submittedCommand
	outbox        outbox
}

// onInnerEvent receives the events of the inner protocol.
func (b *instance) onInnerEvent(kind protocols.EventKind, peer protocols.NodeID, note string) {
	switch {
	case kind == protocols.EventTransfer:
		b.deliverOrdered(b.newestLog)
	case kind == protocols.EventNewView || kind == protocols.EventViewChange:
		b.hasView, b.recovering = true, b.recovering || note == protocols.NoteLearns
		b.isNewPrimary = kind == protocols.EventNewView && peer != 0 && peer == b.env.Self()
	case note == protocols.NoteRecovered:
		b.recovering = false
	}
}

// RecordsBatches reports whether histories and the order log include batch boundaries. Only blocks need them, and only
// releases with adaptive switching understand them.
func (b *instance) RecordsBatches() bool {
	return b.Adaptive() && b.replica.Config().Options.Int("block") == 1
}

// ContinuesBatch reports whether the request at a position was ordered in one batch with the preceding request.
func (b *instance) ContinuesBatch(position uint64) bool {
	if b.log == nil {
		return false
	}
	a := b.log.entryAt(position)
	return a != nil && a.continuesBatch
}

// Leads reports whether a view change has made this replica the primary of the inner protocol.
func (b *instance) Leads() bool { return b.isNewPrimary }

// Recovery reports whether the inner protocol is recovering from a disk loss, and whether it is ready: it votes again
// and has executed all delivered requests.
func (b *instance) Recovery() (recovering, ready bool) {
	shell, ok := b.innerReplica.(interface{ Waiting() int })
	return b.recovering, b.hasView && !b.recovering && b.backlogTimer == 0 && (!ok || shell.Waiting() == 0)
}

// Barrier returns a function that reports whether the replica has handled all requests that its inner protocol has
// helped to order by now.
func (b *instance) Barrier() func() bool {
	ordered := func() bool { return true }
	if shell, ok := b.innerReplica.(interface{ Barrier() func() bool }); ok {
		ordered = shell.Barrier()
	}
	return func() bool { return ordered() && (b.log == nil || b.replica.Place() >= b.log.version) }
}

// Start implements abstract.Instance.
func (b *instance) Start(env protocols.Env, boot protocols.Boot) {
	b.config = innerConfig(b.replica.Config(), b.innerProtocol, func() protocols.Application {
		b.newestLog = &orderLog{
			onAppend: b.deliverOrdered, startsInstance: b.startsInstance, signatureChecks: b.signatureChecks,
			recordsBatches: b.RecordsBatches(), limitsBundles: b.limitsBundles,
		}
		return b.newestLog
	})
	b.innerReplica = multiplexLanes(b.innerProtocol, b.innerProtocol.NewReplica(b.config))
	b.env = b.newEnv(env.Sub(abstract.InnerPath))
	if b.Adaptive() {
		b.innerMessages = b.innerProtocol.Messages()
	}
	b.innerReplica.Start(b.env, boot)
}

// Inner implements abstract.Instance.
func (b *instance) Inner(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if b.innerMessages != nil {
		e, v = proxy.Admit(b.env.Auth(), b.innerMessages, b.config.N, e, m, v)
	}
	b.outbox.buffering = true
	b.innerReplica.Receive(e, m, v)
	b.outbox.buffering = false
	b.flushOutbox()
}

// InnerTimeout implements abstract.Instance.
func (b *instance) InnerTimeout(t protocols.Timer) {
	if t.Kind != timerBacklog {
		b.innerReplica.Timeout(t)
		return
	}
	b.backlogTimer = 0
	b.Resume()
}

// Bounds implements protocols.Bounded.
func (b *instance) Bounds(dst []protocols.Bound) []protocols.Bound {
	if inner, ok := b.innerReplica.(protocols.Bounded); ok {
		dst = inner.Bounds(dst)
	}
	return dst
}

// Backlog implements protocols.Queued.
func (b *instance) Backlog() int {
	if inner, ok := b.innerReplica.(protocols.Queued); ok {
		return inner.Backlog()
	}
	return 0
}

// Begin implements abstract.Instance.
func (b *instance) Begin(resumed bool) {
	if resumed {
		b.replica.Enough(b.currentQuota)
	}
}

// Resume implements abstract.Instance. It delivers the requests that were ordered in the meantime.
func (b *instance) Resume() {
	if b.log != nil {
		b.deliverOrdered(b.log)
	}
}

func encode(a *Ask) []byte {
	op, err := a.MarshalMsg(make([]byte, 0, a.Msgsize()))
	if err != nil {
		panic("backup: cannot encode a request: " + err.Error())
	}
	return op
}

// decode parses an ordered request. It rejects trailing bytes.
func decode(op []byte) (m Ask, ok bool) {
	if rest, err := m.UnmarshalMsg(op); err != nil || len(rest) > 0 {
		return Ask{}, false
	}
	return m, true
}

// startsInstance reports whether op carries a valid proof for a Backup whose number exceeds the argument after, and
// returns that Backup's number. The result depends only on signatures, so it is the same at all replicas.
func (b *instance) startsInstance(after uint64, op []byte) (uint64, bool) {
	m, ok := decode(op)
	if !ok || m.Instance <= after {
		return 0, false
	}
	return m.Instance, b.replica.Begins(m.Instance, m.Init)
}

// signatureChecks appends the signature checks of a request, unless its instance has ended.
func (b *instance) signatureChecks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	m, ok := decode(op)
	if !ok || m.Instance < b.replica.Number() || m.Instance == b.replica.Number() && b.replica.Stopped() {
		return dst
	}
	return b.replica.Executor().Application().Checks(dst, m.Op)
}

// A replica that has fetched a large state executes its backlog in slices of backlogSlice requests. In one step, it would
// stall the inner protocol for so long that it would miss requests again.
const (
	backlogSlice        = 512
	timerBacklog uint32 = 0x41b0
)

// deliverOrdered passes the log entries that the replica has not handled yet to Replica.OrderedVerified.
func (b *instance) deliverOrdered(o *orderLog) {
	if b.log != nil && b.log != o && b.log.hasUnreadEntries {
		o.prepend(b.log)
	}
	b.log = o
	if b.delivering {
		return
	}
	b.delivering = true
	defer func() {
		b.delivering, o.hasUnreadEntries = false, b.innerMessages != nil && b.replica.Place() < o.version
	}()
	next := b.replica.Place() + 1
	if p := o.lastState(); o.entryAt(next) == nil && next <= o.version {
		// A state transfer has skipped some requests. If the log still contains the start of a Backup that this replica
		// has not entered, resume there. Otherwise the replica has missed part of the latest Backup.
		if next = o.version - uint64(len(o.entries)) + 1; p.instance > b.replica.Number() && p.startPosition >= next {
			next = p.startPosition
		} else if last := max(p.instance, 1); last >= b.replica.Number() { // instance 1 starts without a proof
			b.replica.Lose(last)
		}
	}
	for first, bundleBytes := next, 0; next <= o.version && b.backlogTimer == 0; next++ {
		if (next-first >= backlogSlice || bundleBytes >= sliceBundleBytes) &&
			o.version-next > uint64(o.window(o.version, unslicedBundleBytes)) && b.innerMessages != nil &&
			!o.entryAt(next).continuesBatch { // the end of a step also ends the batch
			b.backlogTimer = b.env.SetTimer(time.Millisecond, timerBacklog, 0)
			return
		}
		a := o.entryAt(next)
		bundleBytes += a.bundleSize
		m, whole := decode(a.op) // a malformed request gets instance 0 and is ignored
		if !whole && b.innerMessages != nil {
			var known bool
			m, known = o.reassemble(next)
			if !known && m.Instance == b.replica.Number() {
				b.replica.Lose(m.Instance)
			}
		}
		r := &protocols.Request{Client: a.client, Timestamp: m.Timestamp, Op: m.Op}
		r.Digest(b.replica.Env().Auth())
		if !b.replica.OrderedVerified(next, r, m.Instance, m.Init, b.currentQuota, o.verify) {
			// The replica cannot handle the request yet. If a later Backup has started, skip to its start, which does
			// not depend on earlier entries.
			p := o.lastState()
			if p.instance <= m.Instance || p.startPosition <= next || o.entryAt(p.startPosition) == nil {
				return
			}
			next = p.startPosition - 1
		}
	}
}

// currentQuota returns the current Backup's quota (k in the paper), which depends only on its starting proof.
func (b *instance) currentQuota() uint64 {
	if b.replica.Reasoned(abstract.LowLoad) {
		return 1
	}
	return b.quota.forStreak(b.replica.Streak())
}

// Check returns an error if the quota is invalid.
func (q Quota) Check() error {
	switch {
	case q.First < 1 || q.First > q.Cap:
		return fmt.Errorf("k is %d; it must be 1 to cap, which is %d", q.First, q.Cap)
	case q.Growth < 1 || q.Growth > 1024:
		return fmt.Errorf("growth is %d; the valid range is 1 to 1024", q.Growth)
	case q.Cap > retainedRequests/2:
		return fmt.Errorf("cap is %d; the maximum is %d", q.Cap, retainedRequests/2)
	}
	return nil
}

// Fits returns an error if a protocol cannot be the inner protocol of a Backup.
func Fits(inner *protocols.Entry) error {
	switch {
	case !inner.Complete || inner.Hosts&protocols.Native != 0:
		return fmt.Errorf("%s cannot be inside a backup: it is not a complete Node-based protocol", inner.Name)
	case inner.Finality != protocols.Immediate:
		return fmt.Errorf("%s cannot be inside a backup: it rolls back executed requests", inner.Name)
	}
	return nil
}
