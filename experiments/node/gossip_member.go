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

// Each member of a gossip is a process, as are its source and its registrar. They have a network of
// their own, in which they are numbered from 0 in this order.

// GossipConfig returns what the processes of a gossip have in common.
func GossipConfig(s *scenario.Scenario) (*member.Config, error) { return member.NewConfig(s) }

// latecomer is a node of the gossip that waits until all others are connected. It runs on one lane.
type latecomer struct {
	protocols.Node
	member *member.Node
	start  func() (protocols.Time, error)
	tally  *tally

	env   protocols.Env
	boot  protocols.Boot
	begun bool
}

// While it waits, a node checks every startInterval whether it may begin, by a timer of kind startTimer.
const (
	startTimer    = 1 << 31
	startInterval = 50 * time.Millisecond
)

// Start implements protocols.Node.
func (l *latecomer) Start(env protocols.Env, boot protocols.Boot) {
	l.env, l.boot, l.Node = env, boot, l.member.Node
	if a := l.member.Adversary; a != nil {
		l.env, l.Node = a.Env(0, env), a.Node(0, l.Node)
	}
	l.tryStart()
}

func (l *latecomer) tryStart() {
	at, err := l.start()
	if err != nil {
		l.tally.fail(err)
		return
	}
	if at == 0 {
		l.env.SetTimer(startInterval, startTimer, 0)
		return
	}
	l.member.BeginAt(at)
	l.begun = true
	l.Node.Start(l.env, l.boot)
}

// Receive implements protocols.Node.
func (l *latecomer) Receive(e *protocols.Envelope, msg protocols.Message, v protocols.Verdicts) {
	if l.begun {
		l.Node.Receive(e, msg, v)
	}
}

// Timeout implements protocols.Node.
func (l *latecomer) Timeout(t protocols.Timer) {
	if !l.begun {
		l.tryStart()
		return
	}
	l.Node.Timeout(t)
	l.tally.update()
}

// serveMember runs a process of the gossip until ctx is done.
func serveMember(ctx context.Context, n *localNode, c *Cluster, logger *slog.Logger, ready func(), look <-chan os.Signal) (err error) {
	g := c.Resolved().Gossip
	if g == nil || n.Node >= int64(len(c.Members)) {
		return wrong(n.doc.Errorf("node", "%s lists %d gossip processes, so id %d is out of range", n.file(n.Cluster), len(c.Members), n.Node))
	}
	id := protocols.NodeID(n.Node)
	identity, err := n.Identity()
	if err != nil {
		return wrong(err)
	}
	directory, err := c.GossipDirectory()
	if err != nil {
		return wrong(err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var open closers
	defer func() { err = errors.Join(err, open.Close()) }()
	t := newTally(id, cancel)
	if t.member, err = member.New(c.Resolved(), id, t.deliver); err != nil {
		return wrong(err)
	}
	if cluster.Lab && n.adversaries != nil {
		lies, err := cluster.NewLiars(c, n.adversaries, member.Messages(), nil)
		if err != nil {
			return wrong(err)
		}
		if a := cluster.MemberAdversary(lies, id); a != nil {
			t.member.Adversary = a
		}
	}
	node := &latecomer{member: t.member, start: c.ReadGossipStart, tally: t}
	cfg := nettcp.Config{
		Directory: directory, Identity: identity, Table: member.Messages(),
		Logger: logger, Observer: t.observe, Failed: cancel,
	}
	c.Judge(&cfg, n.config)
	if cfg.Listener, err = n.listener(ctx, logger); err != nil {
		return wrong(err)
	}
	if cfg.Listener != nil {
		open = append(open, cfg.Listener)
	}
	h, err := nettcp.New(cfg)
	if err != nil {
		return wrong(err)
	}
	t.host = h
	if err := h.AddReplica(nettcp.ReplicaSpec{New: func() []protocols.Node { return []protocols.Node{node} }}); err != nil {
		return wrong(err)
	}
	state := &health{host: h, born: time.Now()}
	if n.Metrics != "" {
		site, err := t.serve(n, state, h, logger)
		if err != nil {
			return wrong(err)
		}
		open = append(open, site)
	}
	if err := h.Start(); err != nil {
		return err
	}
	logger.Info("up", "process", id, "of", len(c.Members), "way", g.Way, "address", c.Members[id].Address)
	state.up.Store(true)
	go state.watch(ctx)
	go KeepCertificates(ctx, c, n.config, h, logger, look)
	if ready != nil {
		ready()
	}
	<-ctx.Done()
	return finish(ctx, h)
}
