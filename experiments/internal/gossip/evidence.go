// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"fmt"

	"github.com/edgebft/edgebft/experiments/evidence"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Evidence returns the files with which another process can verify verdicts (package evidence), as attachments to the
// result of a run.
func Evidence(c *pag.Config, cluster uint64, epochs []*pag.Epoch, verdicts []*pag.Verdict, keys func(protocols.NodeID) (auth.Public, bool)) ([]result.Attachment, error) {
	files, err := evidence.Files(c, cluster, "", epochs, verdicts, keys)
	return attachments("gossip/", files), err
}

func attachments(dir string, files []evidence.File) (out []result.Attachment) {
	for _, f := range files {
		out = append(out, result.Attachment{Name: dir + f.Name, Data: f.Data})
	}
	return out
}

// Recorded is like Evidence, but takes verdicts that a process has encoded with package evidence.
func Recorded(c *pag.Config, cluster uint64, epochs []*pag.Epoch, files [][]byte, keys func(protocols.NodeID) (auth.Public, bool)) ([]result.Attachment, error) {
	verdicts := make([]*pag.Verdict, len(files))
	for i, data := range files {
		var err error
		if verdicts[i], err = evidence.Decode(data); err != nil {
			return nil, err
		}
	}
	return Evidence(c, cluster, epochs, verdicts, keys)
}

// Evidence returns the evidence files for the verdicts of the registrar or the source agents, if any.
func (g *Meter) Evidence(cluster uint64, keys func(protocols.NodeID) (auth.Public, bool)) ([]result.Attachment, error) {
	if g != nil && g.Followers != nil {
		var out []result.Attachment
		for _, c := range g.Followers.Convictions {
			files, err := evidence.Files(g.Config, cluster, relay.Path, c.Epochs, []*pag.Verdict{c.Verdict}, keys)
			if err != nil {
				return nil, err
			}
			dir := fmt.Sprintf("gossip/m%d-%s/", memberIndexOf(c.Verdict.Accused), c.Verdict.Kind)
			out = append(out, attachments(dir, files)...)
		}
		return out, nil
	}
	if g == nil || g.Registrar == nil {
		return nil, nil
	}
	return Evidence(g.Config, cluster, g.Registrar.Epochs(), g.Registrar.Verdicts, keys)
}
