// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

const (
	// resendAfter is the time after which a real portal stops waiting for a result and returns HTTP status 202. The
	// client then sends the same bytes again.
	resendAfter = 10 * time.Second
	// retryAfter is the delay that a portal requests in its Retry-After header when it has too many pending transactions.
	retryAfter = time.Second
	// maxPostsPerInterval limits the partial batches that overlap with an open request, per bundle interval.
	maxPostsPerInterval = 16
)

const (
	timerPost uint32 = iota + 1
	timerWatchPortal
	timerRetry
)

// NewDevice returns a client that posts its transactions to the first portal that is up. If Batch is 1, each
// transaction is an HTTP request. Otherwise the devices of a host share an HTTP client that batches their transactions.
// That client posts a full batch immediately, and a partial batch only when it has no open request. A device's
// transaction thus waits for at most one set of earlier requests, which run concurrently. With a bundle
// interval, an open request is likely to be waiting in the portal, so the client does not wait for it.
func NewDevice(c *gateway.Config) protocols.Client { return NewDeviceAt(c, 0) }

// NewDeviceAt is like [NewDevice], but tries the portal with the given index first.
func NewDeviceAt(c *gateway.Config, portal int) protocols.Client {
	return &device{config: c, firstPortal: portal}
}

type device struct {
	config       *gateway.Config
	env          protocols.Env
	sharedClient *httpClient
	firstPortal  int // index of the portal to try first

	opID      uint64
	op        []byte
	queuedAt  protocols.Time
	postCount int // number of times that op has been posted
}

type httpClientKey struct{}

// httpClient is shared by the devices of a process. It uses the address and the timers of the first device.
type httpClient struct {
	config *gateway.Config
	env    protocols.Env

	portalIndex    int
	queue          []*device
	openPosts      []*post // by ascending number
	lastPostNumber uint64  // number of the latest request
	silentSince    protocols.Time
	awaitingStatus bool // a status request is unanswered
	postTimer      protocols.TimerID
	watchTimerSet  bool
}

// post is an open HTTP request.
type post struct {
	number  uint64
	devices []*device
	sentAt  protocols.Time
}

func (d *device) Start(env protocols.Env, boot protocols.Boot) {
	if boot.Shared[httpClientKey{}] == nil {
		boot.Shared[httpClientKey{}] = &httpClient{
			config: d.config, portalIndex: d.firstPortal, env: env.Sub(gateway.Path), lastPostNumber: boot.Timestamp(),
		}
	}
	d.env, d.sharedClient = env, boot.Shared[httpClientKey{}].(*httpClient)
}

func (d *device) Invoke(id uint64, op []byte) {
	d.opID, d.op, d.postCount = id, op, 0
	d.sharedClient.enqueue(d)
}

func (d *device) Timeout(t protocols.Timer) {
	switch h := d.sharedClient; t.Kind {
	case timerRetry:
		h.enqueue(d)
	case timerPost:
		h.postTimer = 0
		h.postBatch()
		h.schedulePost()
	case timerWatchPortal:
		h.watchPortal()
	}
}

func (d *device) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	h := d.sharedClient
	answer, ok := m.(*gateway.Answer)
	if !ok || e.From != h.config.Gateways()[h.portalIndex] {
		return
	}
	h.silentSince, h.awaitingStatus = h.env.Now(), false
	if answer.Number != statusRequestNumber {
		h.onResponse(answer)
	} else if answer.Status != statusHasOpenRequests {
		h.resend(0)
	}
}

func (h *httpClient) enqueue(d *device) {
	h.queue, d.queuedAt = append(h.queue, d), h.env.Now()
	if h.config.Batch == 1 {
		h.postBatch()
	} else {
		h.schedulePost()
	}
}

// schedulePost sets the timer that posts the next batch. It uses a timer even if the batch is due now, so that
// transactions from the same instant share a batch.
func (h *httpClient) schedulePost() {
	full := len(h.queue) >= h.config.Batch
	awaitsResponse := len(h.openPosts) > 0 && h.config.BundleInterval == 0
	if len(h.queue) == 0 || !full && (awaitsResponse || h.postTimer != 0) {
		return
	}
	delay := h.config.Delay
	if len(h.openPosts) > 0 {
		delay = max(delay, h.config.BundleInterval/maxPostsPerInterval)
	}
	wait := h.queue[0].queuedAt.Add(delay).Sub(h.env.Now())
	if full {
		wait = 0
	}
	h.env.CancelTimer(h.postTimer)
	h.postTimer = h.env.SetTimer(max(wait, 1), timerPost, 0)
}

func (h *httpClient) postBatch() {
	count := 1
	for size := 2 + len(h.queue[0].op); count < min(len(h.queue), h.config.Batch); count++ {
		if size += 2 + len(h.queue[count].op); size > bundle.MaxBytes {
			break
		}
	}
	if len(h.openPosts) == 0 {
		h.silentSince = h.env.Now()
	}
	h.lastPostNumber++
	p := &post{number: h.lastPostNumber, devices: slices.Clone(h.queue[:count])}
	h.queue, h.openPosts = slices.Delete(h.queue, 0, count), append(h.openPosts, p)
	h.send(p)
	if !h.watchTimerSet {
		h.watchPortal()
	}
}

func (h *httpClient) send(p *post) {
	ops := make([][]byte, len(p.devices))
	for i, d := range p.devices {
		ops[i] = d.op
		d.postCount++
	}
	p.sentAt = h.env.Now()
	h.sendRequest(p.number, encodeBody(ops, RequestSize(h.config.Batch > 1, ops)))
}

func (h *httpClient) sendRequest(number uint64, body []byte) {
	h.env.Send(h.config.Gateways()[h.portalIndex], &gateway.Submit{Number: number, Op: body})
}

func (h *httpClient) resend(minAge time.Duration) {
	for _, p := range h.openPosts {
		if h.env.Now().Sub(p.sentAt) >= minAge {
			h.send(p)
		}
	}
}

func (h *httpClient) onResponse(m *gateway.Answer) {
	at := slices.IndexFunc(h.openPosts, func(p *post) bool { return p.number == m.Number })
	results := decodeBody(m.Result)
	if at < 0 || len(results) != len(h.openPosts[at].devices) {
		return
	}
	devices := h.openPosts[at].devices
	h.openPosts = slices.Delete(h.openPosts, at, at+1)
	for i, d := range devices {
		if len(results[i]) == 0 {
			d.env.SetTimer(retryAfter, timerRetry, 0)
		} else {
			d.env.Complete(protocols.Completion{ID: d.opID, Result: results[i], Retransmissions: d.postCount - 1})
		}
	}
	h.schedulePost()
}

// watchPortal sends a status request to a silent portal, and fails over if that request gets no reply either. It
// keeps using a portal that is merely waiting for the replicas, whereas a real client tries another portal meanwhile.
func (h *httpClient) watchPortal() {
	if h.watchTimerSet = len(h.openPosts) > 0; !h.watchTimerSet {
		return
	}
	wait := h.config.Patience
	switch silence := h.env.Now().Sub(h.silentSince); {
	case silence < wait:
		wait -= silence
	case !h.awaitingStatus || h.config.Count == 1:
		h.awaitingStatus = true
		h.sendRequest(statusRequestNumber, encodeBody(nil, statusRequestBytes))
	default:
		h.portalIndex, h.silentSince, h.awaitingStatus = (h.portalIndex+1)%h.config.Count, h.env.Now(), false
		h.config.AddStats(gateway.Stats{Silent: 1})
		h.resend(0)
	}
	h.resend(max(resendAfter, h.config.Patience))
	h.env.SetTimer(wait, timerWatchPortal, 0)
}
