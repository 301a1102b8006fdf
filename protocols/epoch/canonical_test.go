// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestMessagesWithRecordsHaveOneEncoding(t *testing.T) {
	r := Record{Settings: []Setting{{Name: "block"}}}
	for m, empty := range map[protocols.WireMessage]protocols.WireMessage{
		&Links{Links: []Link{{Record: r}}}: new(Links),
		&Draft{Record: r}:                  new(Draft),
	} {
		mt := &protocols.MessageType{New: func() protocols.WireMessage { return empty }}
		body, err := m.MarshalMsg(nil)
		require.NoError(t, err)
		_, err = protocols.DecodeMessage(mt, body)
		require.NoError(t, err)
		_, err = protocols.DecodeMessage(mt, bytes.Replace(body, []byte("\xa5block"), []byte("\xd9\x05block"), 1))
		require.ErrorContains(t, err, "not canonical", "%T", m)
	}
}
