// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// readConnect reads a client's first packet, which must be CONNECT.
func (l *packetReader) readConnect() (*packets.Packet, error) {
	_, _, p, err := l.readPacket()
	return p, err
}

// rejectingConnack returns the CONNACK for a wrong user name or password.
func (l *packetReader) rejectingConnack() []byte {
	if l.mqttVersion >= 5 {
		return []byte{packets.Connack << 4, 3, 0, packets.ErrBadUsernameOrPassword.Code, 0}
	}
	return []byte{packets.Connack << 4, 2, 0, packets.Err3NotAuthorized.Code}
}

// rewriteConnect returns a client's CONNECT packet with the credentials replaced by those of the client's Mosquitto
// user. It enforces the same rules as the embedded broker: no use of another session's client ID, no last will, and no
// persistent session.
func rewriteConnect(p *packets.Packet, g *proxyUser) []byte {
	c := &p.Connect
	id := g.name + " " + c.ClientIdentifier
	if c.ClientIdentifier == "" || g.isAnonymous {
		id = g.name + " " + rand.Text()
	}
	q := *p
	q.Connect = packets.ConnectParams{
		ProtocolName: c.ProtocolName, Keepalive: c.Keepalive, Clean: true, ClientIdentifier: id,
		Username: []byte(g.name), UsernameFlag: true, Password: []byte(g.password), PasswordFlag: true,
	}
	q.Properties.SessionExpiryInterval, q.Properties.SessionExpiryIntervalFlag = 0, false
	var b bytes.Buffer
	_ = q.ConnectEncode(&b) // cannot fail
	return b.Bytes()
}

var errUnknownUser = errors.New("mosquitto does not recognise a user name that the portal registered")

// readConnack reads the CONNACK without consuming any later bytes.
func readConnack(upstream io.Reader) ([]byte, error) {
	head := make([]byte, 2)
	if _, err := io.ReadFull(upstream, head); err != nil {
		return nil, err
	}
	n := int(head[1])
	if n >= 0x80 { // the length has a second byte
		more := make([]byte, 1)
		if _, err := io.ReadFull(upstream, more); err != nil {
			return nil, err
		}
		head = append(head, more[0])
		n = n&0x7f | int(more[0]&0x7f)<<7
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(upstream, body); err != nil {
		return nil, err
	}
	if n >= 2 && (body[1] == packets.Err3NotAuthorized.Code || body[1] == packets.ErrNotAuthorized.Code) {
		return nil, errUnknownUser
	}
	return append(head, body...), nil
}

var errTooManySubscriptions = fmt.Errorf("more than %d subscriptions", maxSubscriptions)

// forward relays a client's packets after CONNECT, and enforces limits that Mosquitto lacks. It calls subscribe before
// each SUBSCRIBE.
func (l *packetReader) forward(to io.Writer, subscribe func() error) error {
	subscriptions := make(map[[sha256.Size]byte]bool) // by the hash of the filter, which can be long
	type target struct {
		device     market.ID
		live, mean bool
		frames     string // the topic, if it belongs to a camera service
	}
	aliases := make(map[uint16]target)
	for {
		first, body, p, err := l.readPacket()
		if err != nil {
			return err
		}
		switch p.FixedHeader.Type {
		case packets.Subscribe:
			for _, f := range p.Filters {
				subscriptions[sha256.Sum256([]byte(f.Filter))] = true
			}
			if len(subscriptions) > maxSubscriptions {
				return errTooManySubscriptions
			}
			if err := subscribe(); err != nil {
				return err
			}
		case packets.Unsubscribe:
			for _, f := range p.Filters {
				delete(subscriptions, sha256.Sum256([]byte(f.Filter)))
			}
		case packets.Publish:
			alias := p.Properties.TopicAlias
			if p.TopicName != "" {
				device, name, _ := feed.Split(p.TopicName)
				t := target{device: device, live: name == feed.Live, mean: name == feed.Minute}
				if _, ok := feed.ParseFrames(name); ok {
					t.frames = p.TopicName
				}
				aliases[alias] = t
			}
			t := aliases[alias]
			if t.live && l.onReading != nil {
				l.onReading(t.device)
			}
			if t.mean && l.onMean != nil {
				l.onMean(t.device, p.Payload)
			}
			if t.frames != "" && l.onFramePart != nil {
				l.onFramePart(t.frames, p.Payload)
			}
			first = setRetainFlag(first, t.mean)
		}
		if _, err := to.Write(encodePacket(first, body)); err != nil {
			return err
		}
	}
}

// setRetainFlag returns the first byte of a PUBLISH packet, with the retain flag set if the packet carries a one-minute
// mean, and cleared otherwise.
func setRetainFlag(first byte, mean bool) byte {
	if mean {
		return first | 1
	}
	return first &^ 1
}
