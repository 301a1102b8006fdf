// SPDX-License-Identifier: Apache-2.0

package link

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/httpclient"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/portal/internal/monitor"
	"github.com/edgebft/edgebft/portal/internal/order"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

const (
	// remoteFollowerID is the peer ID of the follower at Config.Follow. The portal's own follower sends its messages to
	// that ID.
	remoteFollowerID = protocols.FirstClient
	// Limits on concurrent HTTP requests. While maxExchanges messages of the local follower are in flight, further
	// messages are dropped and time out. While maxInvocations operations are in flight, further operations wait.
	maxExchanges, maxInvocations = 8, 16
	probePeriod, probeTimeout    = time.Second, 5 * time.Second
	requestTimeout               = time.Minute
)

// uplink exchanges blocks and transactions with a follower over HTTP. That follower is trusted only for availability.
type uplink struct {
	link                              *Link
	url                               *url.URL
	client                            http.Client
	exchangeSemaphore, proofSemaphore chan struct{}
	epochLinks                        atomic.Pointer[[]epoch.Link]
	state                             atomic.Value          // monitor.Uplink
	lastExchangeErr                   atomic.Pointer[error] // the error of the last exchange
	// statusAtLastRejection is a copy of the local follower's status. The copy is taken at the first probe after that
	// follower last rejected data.
	statusAtLastRejection follow.Status
}

// setUpFollowerUplink finishes the setup of a Link that uses Config.Follow. Such a Link dials no validator, and its
// host runs only the portal's own follower.
func (l *Link) setUpFollowerUplink(c *Config) error {
	if !c.Cluster.CertifiesBlocks(c.Cluster.Record()) {
		return errors.New("--follow needs certified blocks, but this portal's files show a cluster without them; " +
			"run edgebft cluster follower add, and copy the cluster's file " + node.EpochsFile + " to this machine")
	}
	remember, err := c.Cluster.Remember(c.Node, c.Logger)
	if err != nil {
		return err
	}
	u := &uplink{
		link: l, url: c.Follow,
		exchangeSemaphore: make(chan struct{}, maxExchanges), proofSemaphore: make(chan struct{}, maxExchanges),
	}
	u.client.Transport = &http.Transport{MaxIdleConnsPerHost: maxInvocations, IdleConnTimeout: probeTimeout}
	u.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	u.client.Timeout = requestTimeout
	u.epochLinks.Store(new([]epoch.Link))
	u.lastExchangeErr.Store(new(error))
	cfg := l.followerConfig(c)
	stored := storedLinks(l.system)
	cfg.Known, cfg.Send = func() []epoch.Link { return stored }, u.send
	cfg.Peers = func(*epoch.Record) (preferred, fallback protocols.Group) {
		return protocols.Group{remoteFollowerID}, nil
	}
	cfg.OnEpoch = func(r *epoch.Record, links []epoch.Link) {
		remember(r, links)
		u.epochLinks.Store(&links)
	}
	l.uplink, l.follower = u, follow.New(cfg)
	u.addSenders()
	host := nettcp.Config{
		Logger: c.Logger, Follower: &nettcp.Follower{Leaf: true}, Observer: cluster.LogOversizedStates(c.Logger),
	}
	if l.host, err = cluster.NewClientHost(c.Cluster, l.system, c.Node, host); err != nil {
		return err
	}
	return l.addFollower(l.follower)
}

// storedLinks returns the chain of signed reconfigurations (epoch.Link) that is stored in the cluster's and the
// portal's files.
func storedLinks(x *node.System) (links []epoch.Link) {
	for files := x.EpochExchange(); ; {
		more, err := epoch.Saved(files.After(uint64(len(links))))
		if err != nil || len(more) == 0 {
			return links
		}
		links = append(links, more...)
	}
}

// Uplink returns the state of the connection through the remote follower. It may be called only after Start, and only
// if Config.Follow is set.
func (l *Link) Uplink() monitor.Uplink { return l.uplink.state.Load().(monitor.Uplink) }

// call sends an HTTP request to the remote follower, and returns the body of a successful response. If the follower
// itself refuses the request, the error is an httpserver.Problem.
func (u *uplink) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, u.url.JoinPath(path).String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := httpclient.Do(&u.client, request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, follow.MaxMessage+1))
	var problem httpserver.Problem
	switch {
	case err != nil:
		return nil, err
	case len(data) > follow.MaxMessage:
		return nil, fmt.Errorf("the response to %s exceeds the limit of %d bytes", path, follow.MaxMessage)
	case response.StatusCode == http.StatusOK:
		return data, nil
	case json.Unmarshal(data, &problem) == nil && problem.Code != "":
		return nil, problem.With("%.500s", problem.Detail)
	}
	return nil, fmt.Errorf("%s returned status %d; %w", path, response.StatusCode, errNoFollower)
}

var errNoFollower = errors.New("--follow must name a leaf's --listen address or a relay's metrics address")

func (u *uplink) runOnEventLoop(f func()) {
	u.link.host.Do(u.link.readerID, func(protocols.LoadEnv) { f() })
}

// send implements follow.Config.Send. It posts a message to the remote follower in the background, and delivers the
// reply to the local follower.
func (u *uplink) send(_ protocols.NodeID, m protocols.WireMessage) {
	// Requests for a proof of the state's age have their own semaphore, so that they cannot delay blocks. Their errors
	// are not recorded, because a correct follower that runs an earlier release rejects these requests.
	_, isProof := m.(*follow.GetProof)
	slots := u.exchangeSemaphore
	if isProof {
		slots = u.proofSemaphore
	}
	select {
	case slots <- struct{}{}:
	default:
		return
	}
	request := follow.Encode(m)
	go func() {
		var reply protocols.WireMessage
		data, err := u.call(u.link.stopCtx, http.MethodPost, "/v1/follow", request)
		if err == nil {
			reply, err = follow.Decode(data)
		}
		if !isProof {
			u.lastExchangeErr.Store(&err)
		}
		<-slots
		if err == nil {
			u.runOnEventLoop(func() { u.link.follower.Deliver(remoteFollowerID, reply) })
		}
	}()
}

// addSenders lets the link's batcher send its requests through the follower.
func (u *uplink) addSenders() {
	l := u.link
	onTimer := func(env protocols.LoadEnv) { l.outbox.batcher.OnTimer(env.Now()) }
	b := batcher.New(batcher.Config{
		Forwarded: true, CanBundle: l.canBundle, Interval: cluster.BundleInterval(l.cluster, l.currentRecord),
		SetTimer: func(d time.Duration) { time.AfterFunc(d, func() { l.host.Do(l.readerID, onTimer) }) },
	})
	l.outbox.batcher, l.outbox.batcherClientID = b, l.readerID
	for range maxInvocations {
		var s *batcher.Sender
		s = b.AddSender(func(op []byte) {
			go func() {
				result, err := u.invoke(l.stopCtx, op)
				l.host.Do(l.readerID, func(env protocols.LoadEnv) {
					s.Complete(env.Now(), protocols.Completion{Result: result}, err)
				})
			}()
		})
	}
}

// checkIsUp returns an error unless the uplink is up.
func (u *uplink) checkIsUp() error {
	if problem := u.link.Uplink().Problem(); problem != "" {
		return fmt.Errorf("%w: %s", order.ErrNotSent, problem)
	}
	return nil
}

// invoke passes an operation to the follower. The result is unverified; receipts come from certified blocks.
func (u *uplink) invoke(ctx context.Context, op []byte) ([]byte, error) {
	if err := u.checkIsUp(); err != nil {
		return nil, err
	}
	result, err := u.call(ctx, http.MethodPost, "/v1/invoke", op)
	var refusal httpserver.Problem
	var network *net.OpError
	switch {
	case errors.As(err, &refusal) && refusal.Code != httpserver.OutcomeUnknown.Code:
		err = fmt.Errorf("%w: the follower refused it: %w", order.ErrNotSent, err)
	case errors.As(err, &network) && network.Op == "dial":
		err = fmt.Errorf("%w: %s", order.ErrNotSent, monitor.FollowerUnreachable.Problem())
	}
	return result, err
}

// startProbing probes the uplink's state once, and then keeps probing in the background until the link stops.
func (u *uplink) startProbing() {
	u.updateState()
	go func() {
		defer u.client.CloseIdleConnections()
		for {
			if ctxtime.Sleep(u.link.stopCtx, probePeriod) != nil {
				return
			}
			u.updateState()
		}
	}()
}

func (u *uplink) updateState() {
	state, cause := u.probe()
	switch logger := u.link.logger.With("follower", u.url.Redacted()); {
	case u.state.Swap(state) == state || u.link.stopCtx.Err() != nil:
	case state == monitor.UplinkUp:
		logger.Info("the uplink is up")
	default:
		logger.Warn(state.Problem()+"; serving reads from the local state", "error", cause)
	}
}

// probe asks the remote follower for its status, and returns the uplink's state. If the uplink is not up, the error
// gives the cause.
func (u *uplink) probe() (monitor.Uplink, error) {
	ctx, cancel := context.WithTimeout(u.link.stopCtx, probeTimeout)
	defer cancel()
	data, err := u.call(ctx, http.MethodGet, "/status", nil)
	var own, theirs follow.Status
	if u.runOnEventLoop(func() { own = u.link.follower.Status() }); own.Rejected > u.statusAtLastRejection.Rejected {
		u.statusAtLastRejection = own
	}
	switch failure := *u.lastExchangeErr.Load(); {
	case err != nil:
		return monitor.FollowerUnreachable, err
	case json.Unmarshal(data, &theirs) != nil || theirs.Role == "":
		return monitor.FollowerUnreachable, fmt.Errorf("/status is not a follower's status; %w", errNoFollower)
	case failure != nil:
		return monitor.FollowerUnreachable, failure
	case own.Rejected > 0 && own.Applied == u.statusAtLastRejection.Applied:
		return monitor.FollowerInvalid, errors.New("the follower is faulty, or belongs to another cluster")
	case theirs.Upstream == protocols.Nobody:
		return monitor.UplinkDown, errors.New("the follower has no upstream")
	}
	return monitor.UplinkUp, nil
}
