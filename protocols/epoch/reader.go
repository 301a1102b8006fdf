// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Attend has a client look for later epochs also while it has no request open. It is called before Start, and does nothing to a client
// whose members are fixed.
func Attend(c protocols.Client) protocols.Client {
	if x, ok := c.(*Client); ok {
		x.attends = true
	}
	return c
}

// attend asks one of the members for later links. If all of them have left, somebody may have saved these.
func (c *Client) attend() {
	c.takeSaved()
	c.own.Send(c.record.Members[c.own.Rand().IntN(len(c.record.Members))].ID, &Ask{Epoch: c.record.Epoch})
	c.own.SetTimer(silence, timerAttend, 0)
}

// NewReader makes the reader of certified blocks for an epoch. It goes on where the one before has stopped; verify is its smr.Reader.Verify.
type NewReader func(cfg *protocols.Config, verify func(*smr.Certificate) error) protocols.Client

// Read turns a client into one that runs a reader in each epoch, and invokes nothing. cfg is that of the client. Where the members are fixed there is one reader.
func Read(c protocols.Client, cfg *protocols.Config, newReader NewReader) protocols.Client {
	x, ok := c.(*Client)
	if !ok {
		return newReader(cfg, nil)
	}
	x.newReader = newReader
	return Attend(x)
}

// certified says why a certificate is not good.
func (c *Client) certified(cert *smr.Certificate) error {
	return c.trail().Certified(cert, c.own.Auth())
}

func (c *Client) trail() *Trail { return &Trail{c.founding, c.links} }
