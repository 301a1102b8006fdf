// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// greeting reads the CONNECT that every client begins with.
func (l *line) greeting() (*packets.Packet, error) {
	_, _, p, err := l.next()
	return p, err
}

// refusal answers a greeting with a user name or password that are wrong.
func (l *line) refusal() []byte {
	if l.version >= 5 {
		return []byte{packets.Connack << 4, 3, 0, packets.ErrBadUsernameOrPassword.Code, 0}
	}
	return []byte{packets.Connack << 4, 2, 0, packets.Err3NotAuthorized.Code}
}

// introduce makes of a greeting that of a guest as Mosquitto knows it. The rest is as the broker in this process has it: nobody takes
// the client id of somebody else, leaves a last will, or has messages kept while away.
func introduce(p *packets.Packet, g *guest) []byte {
	c := &p.Connect
	id := g.name + " " + c.ClientIdentifier
	if c.ClientIdentifier == "" || g.shared {
		id = g.name + " " + rand.Text()
	}
	q := *p
	q.Connect = packets.ConnectParams{
		ProtocolName: c.ProtocolName, Keepalive: c.Keepalive, Clean: true, ClientIdentifier: id,
		Username: []byte(g.name), UsernameFlag: true, Password: []byte(g.password), PasswordFlag: true,
	}
	q.Properties.SessionExpiryInterval, q.Properties.SessionExpiryIntervalFlag = 0, false
	var b bytes.Buffer
	_ = q.ConnectEncode(&b) // has no way to fail
	return b.Bytes()
}

var errUnknown = errors.New("mosquitto does not recognise a user name that the portal registered")

// answerOf reads the CONNACK, and nothing of what follows.
func answerOf(inside io.Reader) ([]byte, error) {
	head := make([]byte, 2)
	if _, err := io.ReadFull(inside, head); err != nil {
		return nil, err
	}
	n := int(head[1])
	if n >= 0x80 { // the length goes on
		more := make([]byte, 1)
		if _, err := io.ReadFull(inside, more); err != nil {
			return nil, err
		}
		head = append(head, more[0])
		n = n&0x7f | int(more[0]&0x7f)<<7
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(inside, body); err != nil {
		return nil, err
	}
	if n >= 2 && (body[1] == packets.Err3NotAuthorized.Code || body[1] == packets.ErrNotAuthorized.Code) {
		return nil, errUnknown
	}
	return append(head, body...), nil
}

var errFilters = fmt.Errorf("more than %d subscriptions", filters)

// pass hands on what a client sends after its greeting, within bounds that Mosquitto does not have. It calls subscribe before each subscription.
func (l *line) pass(to io.Writer, subscribe func() error) error {
	has := 0
	type target struct {
		device     market.ID
		live, mean bool
		frames     string // the topic, if it is that of a camera service
	}
	aliases := make(map[uint16]target)
	for {
		first, body, p, err := l.next()
		if err != nil {
			return err
		}
		switch p.FixedHeader.Type {
		case packets.Subscribe:
			if has += len(p.Filters); has > filters {
				return errFilters
			}
			if err := subscribe(); err != nil {
				return err
			}
		case packets.Unsubscribe:
			has = max(0, has-len(p.Filters))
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
			first = kept(first, t.mean)
		}
		if _, err := to.Write(framed(first, body)); err != nil {
			return err
		}
	}
}

// kept sets in the first byte of a PUBLISH that the broker keeps the mean of the last minute, and nothing else.
func kept(first byte, mean bool) byte {
	if mean {
		return first | 1
	}
	return first &^ 1
}
