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

// packetReader reads MQTT packets from a client's connection.
type packetReader struct {
	input *bufio.Reader
	body  []byte
	// mqttVersion is the client's MQTT version, taken from its first packet.
	mqttVersion byte
	// onReading, if set, is called before a live reading is forwarded.
	onReading func(device market.ID)
	// onMean, if set, is called for each one-minute average of readings.
	onMean func(device market.ID, message []byte)
	// onFramePart, if set, is called for each message on the topic of a camera service.
	onFramePart func(topic string, message []byte)
}

// readPacket reads a packet and validates it by decoding it. body is valid until the next call.
func (l *packetReader) readPacket() (first byte, body []byte, p *packets.Packet, err error) {
	if first, err = l.input.ReadByte(); err != nil {
		return 0, nil, nil, err
	}
	n, err := binary.ReadUvarint(l.input) // MQTT encodes lengths as unsigned varints
	if err != nil {
		return 0, nil, nil, err
	}
	if n > maxPacketBytes {
		return 0, nil, nil, fmt.Errorf("a packet of %d bytes exceeds the limit of %d", n, maxPacketBytes)
	}
	l.body = slices.Grow(l.body[:0], int(n))[:n]
	if _, err = io.ReadFull(l.input, l.body); err != nil {
		return 0, nil, nil, err
	}
	p = &packets.Packet{ProtocolVersion: l.mqttVersion}
	if err = p.FixedHeader.Decode(first); err != nil {
		return 0, nil, nil, err
	}
	p.FixedHeader.Remaining = int(n)
	if err = decode(p, slices.Clone(l.body)); err != nil {
		return 0, nil, nil, err
	}
	if l.mqttVersion == 0 {
		if p.FixedHeader.Type != packets.Connect {
			return 0, nil, nil, errors.New("the first packet is not CONNECT")
		}
		l.mqttVersion = p.ProtocolVersion
	}
	return first, l.body, p, nil
}

// encodePacket returns the wire encoding of a packet.
func encodePacket(first byte, body []byte) []byte {
	return append(binary.AppendUvarint([]byte{first}, uint64(len(body))), body...)
}

// decode decodes the body of a client's packet. It converts a panic into an error, because the MQTT library panics on
// some truncated packets.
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

// validatingListener passes only complete, well-formed packets to the MQTT library.
type validatingListener struct{ net.Listener }

// Accept implements net.Listener.
func (s validatingListener) Accept() (net.Conn, error) {
	c, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &validatingConn{Conn: c, reader: packetReader{input: bufio.NewReader(c)}}, nil
}

type validatingConn struct {
	net.Conn
	reader      packetReader
	unreadBytes []byte // the unread remainder of the current packet
}

// Read implements net.Conn.
func (c *validatingConn) Read(b []byte) (int, error) {
	if len(c.unreadBytes) == 0 {
		first, body, _, err := c.reader.readPacket()
		if err != nil {
			return 0, err
		}
		c.unreadBytes = encodePacket(first, body)
	}
	n := copy(b, c.unreadBytes)
	c.unreadBytes = c.unreadBytes[n:]
	return n, nil
}
