// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Attend makes a client poll for later epochs even while it has no pending request. Call it before Start. It has no
// effect on the client of a cluster with fixed membership.
func Attend(c protocols.Client) protocols.Client {
	if x, ok := c.(*Client); ok {
		x.pollsEpochs = true
	}
	return c
}

// pollEpoch asks a random member for proofs of later epoch changes. It also loads the saved proofs (Options.Known),
// because all known members may have left.
func (c *Client) pollEpoch() {
	c.loadSavedLinks()
	c.ownEnv.Send(c.record.Members[c.ownEnv.Rand().IntN(len(c.record.Members))].ID, &Ask{Epoch: c.record.Epoch})
	c.ownEnv.SetTimer(pollInterval, timerPollEpoch, 0)
}

// NewReader creates the reader of certified blocks for one epoch. The reader resumes where the previous epoch's reader
// stopped. The parameter verify is the function to use as smr.Reader.Verify.
type NewReader func(cfg *protocols.Config, verify func(*smr.Certificate) error) protocols.Client

// Read turns c into a client that fetches certified blocks instead of invoking operations. It calls newReader once per
// epoch, or only once if the membership is fixed. The parameter cfg is the client's configuration.
func Read(c protocols.Client, cfg *protocols.Config, newReader NewReader) protocols.Client {
	x, ok := c.(*Client)
	if !ok {
		return newReader(cfg, nil)
	}
	x.newReader = newReader
	return Attend(x)
}

// verifyCertificate verifies a certificate against the client's chain of epochs.
func (c *Client) verifyCertificate(cert *smr.Certificate) error {
	return c.trail().Certified(cert, c.ownEnv.Auth())
}

func (c *Client) trail() *Trail { return &Trail{c.foundingRecord, c.links} }
