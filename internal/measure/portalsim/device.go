// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/app/bundle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

const (
	// resendAfter is the time after which a real portal returns 202, and the client sends the same bytes again.
	resendAfter = 10 * time.Second
	// retryAfter is the header Retry-After of a portal with too many pending transactions.
	retryAfter = time.Second
)

const (
	timerPost uint32 = iota + 1
	timerWatch
	timerRetry
)

// NewDevice returns a client that posts its transactions to the first portal that is up. If Batch is 1, each
// transaction is an HTTP request. Otherwise the devices of a host share a concentrator, which posts a full batch at
// once, and a partial batch when it has no open request. A device thus waits for one round of earlier requests at most.
func NewDevice(c *gateway.Config) protocols.Client { return NewDeviceAt(c, 0) }

// NewDeviceAt is NewDevice with the index of the portal to try first.
func NewDeviceAt(c *gateway.Config, portal int) protocols.Client {
	return &device{config: c, first: portal}
}

type device struct {
	config *gateway.Config
	env    protocols.Env
	host   *host
	first  int // index of the portal to try first

	id     uint64
	op     []byte
	queued protocols.Time
	posts  int // number of times that op has been posted
}

type hostKey struct{}

// host is the HTTP client that the devices of a process share. It uses the address and the timers of the first device.
type host struct {
	config *gateway.Config
	env    protocols.Env

	portal   int
	queue    []*device
	open     []*post // by ascending number
	last     uint64  // number of the latest request
	heard    protocols.Time
	probing  bool // a status request is unanswered
	posting  protocols.TimerID
	watching bool
}

// post is an open HTTP request.
type post struct {
	number  uint64
	devices []*device
	sent    protocols.Time
}

func (d *device) Start(env protocols.Env, boot protocols.Boot) {
	if boot.Shared[hostKey{}] == nil {
		boot.Shared[hostKey{}] = &host{config: d.config, portal: d.first, env: env.Sub(gateway.Path), last: boot.Timestamp()}
	}
	d.env, d.host = env, boot.Shared[hostKey{}].(*host)
}

func (d *device) Invoke(id uint64, op []byte) {
	d.id, d.op, d.posts = id, op, 0
	d.host.enqueue(d)
}

func (d *device) Timeout(t protocols.Timer) {
	switch h := d.host; t.Kind {
	case timerRetry:
		h.enqueue(d)
	case timerPost:
		h.posting = 0
		h.post()
		h.schedulePost()
	case timerWatch:
		h.watch()
	}
}

func (d *device) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	h := d.host
	answer, ok := m.(*gateway.Answer)
	if !ok || e.From != h.config.Gateways()[h.portal] {
		return
	}
	h.heard, h.probing = h.env.Now(), false
	if answer.Number != statusNumber {
		h.onResponse(answer)
	} else if answer.Status != holdsRequests {
		h.resend(0)
	}
}

func (h *host) enqueue(d *device) {
	h.queue, d.queued = append(h.queue, d), h.env.Now()
	if h.config.Batch == 1 {
		h.post()
	} else {
		h.schedulePost()
	}
}

// schedulePost uses a timer even without a delay, so that the transactions of one instant share a batch.
func (h *host) schedulePost() {
	full := len(h.queue) >= h.config.Batch
	if len(h.queue) == 0 || !full && (len(h.open) > 0 || h.posting != 0) {
		return
	}
	wait := h.queue[0].queued.Add(h.config.Delay).Sub(h.env.Now())
	if full {
		wait = 0
	}
	h.env.CancelTimer(h.posting)
	h.posting = h.env.SetTimer(max(wait, 1), timerPost, 0)
}

func (h *host) post() {
	count := 1
	for size := 2 + len(h.queue[0].op); count < min(len(h.queue), h.config.Batch); count++ {
		if size += 2 + len(h.queue[count].op); size > bundle.MaxBytes {
			break
		}
	}
	if len(h.open) == 0 {
		h.heard = h.env.Now()
	}
	h.last++
	p := &post{number: h.last, devices: slices.Clone(h.queue[:count])}
	h.queue, h.open = slices.Delete(h.queue, 0, count), append(h.open, p)
	h.send(p)
	if !h.watching {
		h.watch()
	}
}

func (h *host) send(p *post) {
	ops := make([][]byte, len(p.devices))
	for i, d := range p.devices {
		ops[i] = d.op
		d.posts++
	}
	p.sent = h.env.Now()
	h.request(p.number, encode(ops, RequestSize(h.config.Batch > 1, ops)))
}

func (h *host) request(number uint64, body []byte) {
	h.env.Send(h.config.Gateways()[h.portal], &gateway.Submit{Number: number, Op: body})
}

func (h *host) resend(minAge time.Duration) {
	for _, p := range h.open {
		if h.env.Now().Sub(p.sent) >= minAge {
			h.send(p)
		}
	}
}

func (h *host) onResponse(m *gateway.Answer) {
	at := slices.IndexFunc(h.open, func(p *post) bool { return p.number == m.Number })
	results := decode(m.Result)
	if at < 0 || len(results) != len(h.open[at].devices) {
		return
	}
	devices := h.open[at].devices
	h.open = slices.Delete(h.open, at, at+1)
	for i, d := range devices {
		if len(results[i]) == 0 {
			d.env.SetTimer(retryAfter, timerRetry, 0)
		} else {
			d.env.Complete(protocols.Completion{ID: d.id, Result: results[i], Retransmissions: d.posts - 1})
		}
	}
	h.schedulePost()
}

// watch asks a silent portal for its status, and fails over if that gets no reply either. Like a real client, it stays
// with a portal that is only waiting for the replicas.
func (h *host) watch() {
	if h.watching = len(h.open) > 0; !h.watching {
		return
	}
	wait := h.config.Patience
	switch silence := h.env.Now().Sub(h.heard); {
	case silence < wait:
		wait -= silence
	case !h.probing || h.config.Count == 1:
		h.probing = true
		h.request(statusNumber, encode(nil, statusRequest))
	default:
		h.portal, h.heard, h.probing = (h.portal+1)%h.config.Count, h.env.Now(), false
		h.config.AddStats(gateway.Stats{Silent: 1})
		h.resend(0)
	}
	h.resend(max(resendAfter, h.config.Patience))
	h.env.SetTimer(wait, timerWatch, 0)
}
