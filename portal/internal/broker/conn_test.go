// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"
	"github.com/stretchr/testify/require"
)

// A truncated packet does not crash the broker.
func TestBrokenPackets(t *testing.T) { runOnBothBrokers(t, testBrokenPackets) }

func testBrokenPackets(t *testing.T, open fixtureFactory) {
	s := open()
	for _, packet := range [][]byte{
		{packets.Subscribe<<4 | 2, 6, 0, 1, 0, 0, 1, '#'},
		{packets.Publish << 4, 3, 0, 9, 'x'},
	} {
		c, err := net.Dial("tcp", s.broker.Address())
		require.NoError(t, err)
		require.NoError(t, c.SetDeadline(time.Now().Add(testTimeout)))
		_, err = c.Write(append(encodeConnect(&packets.Packet{ProtocolVersion: 5, Connect: packets.ConnectParams{ProtocolName: []byte("MQTT"), Clean: true}}), packet...))
		require.NoError(t, err)
		_, err = io.Copy(io.Discard, c) // until the broker closes it
		require.NoError(t, err)
		require.NoError(t, c.Close())
	}
	require.True(t, s.login("", "").subscribe("+/sensor/1m"))
}

// No client input crashes the proxy, and it forwards only complete packets.
func FuzzLine(f *testing.F) {
	hello := encodeConnect(&packets.Packet{ProtocolVersion: 5, Connect: packets.ConnectParams{ProtocolName: []byte("MQTT"), ClientIdentifier: "x"}})
	f.Add(append(slices.Clone(hello), packets.Subscribe<<4|2, 6, 0, 1, 0, 0, 1, '#'))
	f.Add(append(slices.Clone(hello), packets.Publish<<4|1, 5, 0, 1, 'a', 0, 'x'))
	f.Add(append(slices.Clone(hello), packets.Publish<<4, 0xff, 0xff, 0xff, 0x7f))
	f.Fuzz(func(t *testing.T, data []byte) {
		l := &packetReader{input: bufio.NewReader(bytes.NewReader(data))}
		p, err := l.readConnect()
		if err != nil {
			return
		}
		out := bytes.NewBuffer(rewriteConnect(p, &proxyUser{name: "portal", password: "inside"}))
		require.Error(t, l.forward(out, func() error { return nil }))
		upstream := &packetReader{input: bufio.NewReader(out)}
		p, err = upstream.readConnect()
		require.NoError(t, err)
		require.Equal(t, "portal", string(p.Connect.Username))
		require.False(t, p.Connect.WillFlag)
		for err == nil {
			_, _, _, err = upstream.readPacket()
		}
		require.ErrorIs(t, err, io.EOF)
	})
}
