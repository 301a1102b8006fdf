// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Trail returns the verified chain of epochs. The caller must not modify it.
func (f *Follower) Trail() *epoch.Trail { return f.trail }

// Links returns the verified proofs of all epoch changes, one link per change. They must not be modified.
func (f *Follower) Links() []epoch.Link { return slices.Clip(f.links) }

func (f *Follower) epoch() uint64 { return uint64(len(f.links)) }

// withUpgradeAdvice extends err with a recommendation to upgrade, if the cluster's version is newer than this release
// supports. The outdated release is then the likely reason why a block or state was rejected.
func (f *Follower) withUpgradeAdvice(err error) error {
	if version := f.trail.Record().Version; version > epoch.MaxVersion() {
		return fmt.Errorf("the cluster has version %d, but this release supports versions up to %d; "+
			"install the validators' release: %w", version, epoch.MaxVersion(), err)
	}
	return err
}

// pollKnownLinks verifies and adopts the epoch links from Config.Known. It reports invalid links once; the follower
// then gets the valid links from its peers.
func (f *Follower) pollKnownLinks() {
	if f.cfg.Known == nil {
		return
	}
	if links := f.cfg.Known(); len(links) != f.polledLinkCount {
		f.polledLinkCount = len(links)
		if err := f.learnLinks(links); err != nil {
			f.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: "stored links: " + err.Error()})
		}
	}
}

// learnLinks extends the chain of epochs by the valid prefix of links.
func (f *Follower) learnLinks(links []epoch.Link) error {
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
	f.lastVerifiedCert, f.server.hasNewData = nil, true
	if f.cfg.OnEpoch != nil {
		f.cfg.OnEpoch(record, f.Links())
	}
	f.recheckAfterEpoch(ended)
	if f.reader != nil {
		f.stopReader()
		f.startReader()
	}
	return err
}

// onLinks handles an EPOCHS reply. It reports whether the follower's epoch has advanced since the request c was sent,
// in which case that request is worth repeating.
func (f *Follower) onLinks(c call, m *Links) bool {
	if !f.admitLinks(c.peer, m.Links) {
		return f.epoch() > c.epoch
	}
	if err := f.learnLinks(m.Links); err != nil {
		f.reportSuspect(c.peer, err)
		return false
	}
	return f.epoch() > c.epoch
}

// linksFrom returns an EPOCHS reply that proves the epoch changes after peerEpoch, with one link per change. The reply
// holds as many links as fit in minReplyBytes, but at least one.
func (f *Follower) linksFrom(id, peerEpoch uint64) *Links {
	links, n := f.links[peerEpoch:], 1
	for size := links[0].Msgsize(); n < len(links); n++ {
		if size += links[n].Msgsize(); size > minReplyBytes {
			break
		}
	}
	return &Links{ID: id, Links: links[:n:n]}
}
