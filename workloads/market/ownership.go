// SPDX-License-Identifier: Apache-2.0

package market

import "fmt"

// Ownership is the exported ownership chain of a device. It can be verified without access to the ledger.
type Ownership struct {
	Chain  uint32
	Device ID
	OEM    uint64
	Links  []Link
	// Pruned is the number of transfers before Links that a ledger with a state budget has deleted.
	Pruned uint32 `json:",omitempty"`
}

// Verify walks the chain from the OEM to the current owner, and returns the chain's head and that owner. An error names
// the first invalid hop. If transfers are pruned, it starts from the result of the first remaining transfer.
func (o *Ownership) Verify() (head Hash, owner uint64, err error) {
	head, owner = LinkGenesis(o.Chain, o.Device, o.OEM), o.OEM
	for i, l := range o.Links {
		if i == 0 && o.Pruned > 0 {
			head, owner = l.Hash, l.To
			continue
		}
		hop := int(o.Pruned) + i
		if l.From != owner {
			return head, owner, fmt.Errorf("ownership chain of device %x: hop %d is sold by %d, the owner is %d", o.Device, hop, l.From, owner)
		}
		head = NextLink(head, l.From, l.To, l.Time)
		if head != l.Hash {
			return head, owner, fmt.Errorf("ownership chain of device %x: the hash of hop %d does not follow from the one before", o.Device, hop)
		}
		owner = l.To
	}
	return head, owner, nil
}

func (o *Ownership) encodeOrDecode(c *codec) {
	c.u32(&o.Chain)
	c.id(&o.Device)
	c.u64(&o.OEM)
	list(c, &o.Links, 1<<16-1, 64, func(c *codec, l *Link) { l.encodeOrDecode(c) })
	pruned := uint64(o.Pruned)
	c.optionalV5Fields(&pruned)
	setIfDecoding(c, &o.Pruned, uint32(pruned))
}
