// SPDX-License-Identifier: Apache-2.0

package run

import (
	"github.com/edgebft/edgebft/experiments/internal/gossip"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// LocalGossip measures gossip among real processes in the same way as simulated gossip.
type LocalGossip struct{ *localMeter }

type localMeter = gossip.Local

// NewLocalGossip starts a measurement.
func NewLocalGossip(s *scenario.Scenario) (*LocalGossip, error) {
	l, err := gossip.NewLocal(s)
	return &LocalGossip{l}, err
}

// Evidence returns the result attachments with which another process can verify gossip verdicts (see package evidence).
func Evidence(c *pag.Config, cluster uint64, epochs []*pag.Epoch, verdicts []*pag.Verdict, keys func(protocols.NodeID) (auth.Public, bool)) ([]result.Attachment, error) {
	return gossip.Evidence(c, cluster, epochs, verdicts, keys)
}

// gossipEvidence attaches the verdicts of simulated gossip to the result, so that third parties can verify them. It
// does so only if the simulation used real signatures.
type gossipEvidence struct{ x *run }

func (p gossipEvidence) attach(out *result.Outcome) error {
	if p.x.s.Crypto != "real" {
		return nil
	}
	files, err := p.x.gossip.Evidence(p.x.Config.Cluster, p.x.Sim.Public)
	out.Attachments = append(out.Attachments, files...)
	return err
}
