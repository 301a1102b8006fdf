// SPDX-License-Identifier: Apache-2.0

// Package edge holds the shared code for the protocol option "edge", which makes a protocol deviate from the message
// pattern in its paper, to save airtime on a shared channel. A protocol declares [Option], reads it with [On], and
// explains its changes and why they are safe in its package comment.
package edge

import "github.com/edgebft/edgebft/protocols"

// Name is the name of the option.
const Name = "edge"

// WireVersion is the wire protocol version that introduced the messages of the option "edge". It is used as their
// MessageType.Since.
//
// Older releases reject the option, and so never receive these messages. The messages still need a version, so that the
// handshake with an older release leaves them out when it compares the message types of the common wire version.
const WireVersion = 3

// Option returns the declaration of the option. Its argument describes the option's effect on the calling protocol.
func Option(changes string) protocols.Option {
	return protocols.Option{
		Name: Name, Kind: protocols.OptionBool,
		Doc: "depart from the published protocol to save airtime on a shared channel: " + changes,
	}
}

// On reports whether the option is declared and set.
func On(o protocols.Options) bool { return o.Has(Name) && o.Bool(Name) }
