// SPDX-License-Identifier: Apache-2.0

// Package edge holds what the protocols share for the option "edge", which replaces parts of a published message
// pattern by ones that need less airtime on a shared channel. A protocol declares [Option], reads it with [On], and
// explains its changes and why they are safe in its package comment.
package edge

import "github.com/edgebft/edgebft/protocols"

// Name is the name of the option.
const Name = "edge"

// WireVersion is MessageType.Since of the option's messages. They need it although older releases refuse the option,
// because a handshake compares all message types of the common version.
const WireVersion = 3

// Option declares the option. changes lists what it changes in one protocol.
func Option(changes string) protocols.Option {
	return protocols.Option{
		Name: Name, Kind: protocols.OptionBool,
		Doc: "depart from the published protocol to save airtime on a shared channel: " + changes,
	}
}

// On reports whether the option is declared and set.
func On(o protocols.Options) bool { return o.Has(Name) && o.Bool(Name) }
