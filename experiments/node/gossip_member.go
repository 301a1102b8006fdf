// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/member"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// The gossip members, the source and the registrar each run as a process. They form a separate network, in which they
// are numbered from 0 in that order.

// GossipConfig returns the configuration that all gossip processes share.
func GossipConfig(s *scenario.Scenario) (*member.Config, error) { return member.NewConfig(s) }

// delayedStartNode wraps a gossip node, and starts it once all gossip processes are connected. It runs on a single lane
// (event loop).
type delayedStartNode struct {
	protocols.Node
	member        *member.Node
	readStartTime func() (protocols.Time, error)
	recorder      *gossipRecorder

	env        protocols.Env
	boot       protocols.Boot
	hasStarted bool
}

// A waiting node sets a timer of the kind startTimerKind, and checks once per startPollInterval whether it may start.
const (
	startTimerKind    = 1 << 31
	startPollInterval = 50 * time.Millisecond
)

// Start implements protocols.Node.
func (l *delayedStartNode) Start(env protocols.Env, boot protocols.Boot) {
	l.env, l.boot, l.Node = env, boot, l.member.Node
	if a := l.member.Adversary; a != nil {
		l.env, l.Node = a.Env(0, env), a.Node(0, l.Node)
	}
	l.tryStart()
}

func (l *delayedStartNode) tryStart() {
	at, err := l.readStartTime()
	if err != nil {
		l.recorder.fail(err)
		return
	}
	if at == 0 {
		l.env.SetTimer(startPollInterval, startTimerKind, 0)
		return
	}
	l.member.BeginAt(at)
	l.hasStarted = true
	l.Node.Start(l.env, l.boot)
}

// Receive implements protocols.Node.
func (l *delayedStartNode) Receive(e *protocols.Envelope, msg protocols.Message, v protocols.Verdicts) {
	if l.hasStarted {
		l.Node.Receive(e, msg, v)
	}
}

// Timeout implements protocols.Node.
func (l *delayedStartNode) Timeout(t protocols.Timer) {
	if !l.hasStarted {
		l.tryStart()
		return
	}
	l.Node.Timeout(t)
	l.recorder.copyCounters()
}

// serveGossipProcess runs a gossip process until ctx is done.
func serveGossipProcess(ctx context.Context, n *localNode, c *Cluster, logger *slog.Logger, ready func(), reload <-chan os.Signal) (err error) {
	g := c.Resolved().Gossip
	if g == nil || n.Node >= int64(len(c.Members)) {
		return classifyError(n.doc.Errorf("node", "%s lists %d gossip processes, so id %d is out of range",
			n.resolvePath(n.Cluster), len(c.Members), n.Node))
	}
	id := protocols.NodeID(n.Node)
	identity, err := n.Identity()
	if err != nil {
		return classifyError(err)
	}
	directory, err := c.GossipDirectory()
	if err != nil {
		return classifyError(err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var open closers
	defer func() { err = errors.Join(err, open.Close()) }()
	t := newGossipRecorder(id, cancel)
	if t.member, err = member.New(c.Resolved(), id, t.recordDelivery); err != nil {
		return classifyError(err)
	}
	if cluster.Lab && n.adversaryScenario != nil {
		adversaries, err := cluster.NewLiars(c, n.adversaryScenario, member.Messages(), nil)
		if err != nil {
			return classifyError(err)
		}
		if a := cluster.MemberAdversary(adversaries, id); a != nil {
			t.member.Adversary = a
		}
	}
	node := &delayedStartNode{member: t.member, readStartTime: c.ReadGossipStart, recorder: t}
	cfg := nettcp.Config{
		Directory: directory, Identity: identity, Table: member.Messages(),
		Logger: logger, Observer: t.observe, Failed: cancel,
	}
	c.Judge(&cfg, n.config)
	if cfg.Listener, err = n.openListener(ctx, logger); err != nil {
		return classifyError(err)
	}
	if cfg.Listener != nil {
		open = append(open, cfg.Listener)
	}
	h, err := nettcp.New(cfg)
	if err != nil {
		return classifyError(err)
	}
	t.host = h
	if err := h.AddReplica(nettcp.ReplicaSpec{New: func() []protocols.Node { return []protocols.Node{node} }}); err != nil {
		return classifyError(err)
	}
	state := &healthChecker{host: h, startedAt: time.Now()}
	if n.Metrics != "" {
		site, err := t.serve(n, state, h, logger)
		if err != nil {
			return classifyError(err)
		}
		open = append(open, site)
	}
	if err := h.Start(); err != nil {
		return err
	}
	logger.Info("up", "process", id, "of", len(c.Members), "way", g.Way, "address", c.Members[id].Address)
	state.isUp.Store(true)
	go state.watch(ctx)
	go KeepCertificates(ctx, c, n.config, h, logger, reload)
	if ready != nil {
		ready()
	}
	<-ctx.Done()
	return stopHost(ctx, h)
}
