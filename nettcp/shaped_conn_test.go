// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestShapeConnFollowsThePath(t *testing.T) {
	h := newCluster(t, 4, nil, 1).start(0)
	near, far := net.Pipe()
	c := h.ShapeConn(near, 1)
	defer c.Close()
	set := func(p Path) { require.NoError(t, h.Shape(Shape{Paths: map[protocols.NodeID]Path{1: p}})) }

	set(Path{Stall: true})
	_, err := c.Write([]byte("held")) // returns because the shaper buffers; a plain pipe would block
	require.NoError(t, err)
	set(Path{})
	received, err := io.ReadAll(io.LimitReader(far, 4))
	require.NoError(t, err)
	require.Equal(t, "held", string(received))

	set(Path{Cut: true})
	_, err = c.Write([]byte("lost"))
	require.ErrorIs(t, err, errPartitioned)
}
