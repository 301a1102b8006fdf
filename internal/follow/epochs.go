// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Trail returns the verified chain of epochs, for reading.
func (f *Follower) Trail() *epoch.Trail { return f.trail }

// Links returns the verified links. They must not be modified.
func (f *Follower) Links() []epoch.Link { return slices.Clip(f.links) }

func (f *Follower) epoch() uint64 { return uint64(len(f.links)) }

// withUpgradeAdvice adds the likely cause to the error for a block or state, if the cluster is newer than this release.
func (f *Follower) withUpgradeAdvice(err error) error {
	if version := f.trail.Record().Version; version > epoch.MaxVersion() {
		return fmt.Errorf("the cluster has version %d, but this release supports versions up to %d; "+
			"install the validators' release: %w", version, epoch.MaxVersion(), err)
	}
	return err
}

// pollKnown verifies the host's links. Invalid links are reported once, and then fetched from peers.
func (f *Follower) pollKnown() {
	if f.cfg.Known == nil {
		return
	}
	if links := f.cfg.Known(); len(links) != f.known {
		f.known = len(links)
		if err := f.learn(links); err != nil {
			f.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: "stored links: " + err.Error()})
		}
	}
}

// learn extends the chain of epochs by the valid prefix of links.
func (f *Follower) learn(links []epoch.Link) error {
	for len(links) > 0 && links[0].Record.Epoch <= f.epoch() {
		links = links[1:]
	}
	_, err := f.trail.Learn(&epoch.Links{Links: links}, f.env.Auth())
	record := f.trail.Record()
	if record.Epoch == f.epoch() {
		return err
	}
	ended := f.epoch()
	f.links = append(f.links, links[:record.Epoch-ended]...)
	f.verified, f.server.news = nil, true
	if f.cfg.OnEpoch != nil {
		f.cfg.OnEpoch(record, f.Links())
	}
	f.recheck(ended)
	if f.reader != nil {
		f.stopReader()
		f.startReader()
	}
	return err
}

// onLinks handles EPOCHS in reply to a call, and reports whether the call is worth repeating.
func (f *Follower) onLinks(c call, m *Links) bool {
	if !f.admitLinks(c.peer, m.Links) {
		return f.epoch() > c.epoch
	}
	if err := f.learn(m.Links); err != nil {
		f.suspect(c.peer, err)
		return false
	}
	return f.epoch() > c.epoch
}

// linksFrom returns the reply for a peer that is in an earlier epoch: at most minReplyBytes, or one link.
func (f *Follower) linksFrom(id, peerEpoch uint64) *Links {
	links, n := f.links[peerEpoch:], 1
	for size := links[0].Msgsize(); n < len(links); n++ {
		if size += links[n].Msgsize(); size > minReplyBytes {
			break
		}
	}
	return &Links{ID: id, Links: links[:n:n]}
}
