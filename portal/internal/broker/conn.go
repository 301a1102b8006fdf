// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/edgebft/edgebft/workloads/market"
)

// line is a connection of a client, read packet by packet.
type line struct {
	from *bufio.Reader
	body []byte
	// version of MQTT that the client speaks, known from its first packet.
	version byte
	// onReading, if set, is called before pass forwards a live reading.
	onReading func(device market.ID)
	// onMean, if set, is called for each one-minute mean.
	onMean func(device market.ID, message []byte)
	// onFramePart, if set, is called for each message on the topic of a camera service.
	onFramePart func(topic string, message []byte)
}

// next reads a packet, which is good until the next one. It was decoded, so that nobody has to fear it.
func (l *line) next() (first byte, body []byte, p *packets.Packet, err error) {
	if first, err = l.from.ReadByte(); err != nil {
		return 0, nil, nil, err
	}
	n, err := binary.ReadUvarint(l.from) // MQTT writes lengths the same way
	if err != nil {
		return 0, nil, nil, err
	}
	if n > largest {
		return 0, nil, nil, fmt.Errorf("a packet of %d bytes exceeds the limit of %d", n, largest)
	}
	l.body = slices.Grow(l.body[:0], int(n))[:n]
	if _, err = io.ReadFull(l.from, l.body); err != nil {
		return 0, nil, nil, err
	}
	p = &packets.Packet{ProtocolVersion: l.version}
	if err = p.FixedHeader.Decode(first); err != nil {
		return 0, nil, nil, err
	}
	p.FixedHeader.Remaining = int(n)
	if err = decode(p, slices.Clone(l.body)); err != nil {
		return 0, nil, nil, err
	}
	if l.version == 0 {
		if p.FixedHeader.Type != packets.Connect {
			return 0, nil, nil, errors.New("the first packet is not CONNECT")
		}
		l.version = p.ProtocolVersion
	}
	return first, l.body, p, nil
}

// framed is a packet as it travels.
func framed(first byte, body []byte) []byte {
	return append(binary.AppendUvarint([]byte{first}, uint64(len(body))), body...)
}

// decode reads the body of what clients send. The library panics on some packets that are cut off.
func decode(p *packets.Packet, body []byte) (err error) {
	defer func() {
		if recover() != nil {
			err = packets.ErrMalformedPacket
		}
	}()
	switch p.FixedHeader.Type {
	case packets.Connect:
		return p.ConnectDecode(body)
	case packets.Publish:
		return p.PublishDecode(body)
	case packets.Puback:
		return p.PubackDecode(body)
	case packets.Pubrec:
		return p.PubrecDecode(body)
	case packets.Pubrel:
		return p.PubrelDecode(body)
	case packets.Pubcomp:
		return p.PubcompDecode(body)
	case packets.Subscribe:
		return p.SubscribeDecode(body)
	case packets.Unsubscribe:
		return p.UnsubscribeDecode(body)
	case packets.Pingreq:
		return nil
	case packets.Disconnect:
		return p.DisconnectDecode(body)
	case packets.Auth:
		return p.AuthDecode(body)
	}
	return fmt.Errorf("clients must not send packets of type %d", p.FixedHeader.Type)
}

// sound lets only whole packets through to the library.
type sound struct{ net.Listener }

// Accept implements net.Listener.
func (s sound) Accept() (net.Conn, error) {
	c, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &soundConn{Conn: c, line: line{from: bufio.NewReader(c)}}, nil
}

type soundConn struct {
	net.Conn
	line line
	rest []byte // of a packet that was read in part
}

// Read implements net.Conn.
func (c *soundConn) Read(b []byte) (int, error) {
	if len(c.rest) == 0 {
		first, body, _, err := c.line.next()
		if err != nil {
			return 0, err
		}
		c.rest = framed(first, body)
	}
	n := copy(b, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}
