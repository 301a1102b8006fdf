// SPDX-License-Identifier: Apache-2.0

//go:build linux

package remote

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestProxiedScriptWaitsForALoginSlot(t *testing.T) {
	mockSSH(t, `exec sh -c "$3"`)
	proxied, direct := &sshClient{destination: "far"}, &sshClient{destination: "near"}
	proxied.viaProxy.Store(true)
	var release func()
	for range maxProxiedLogins {
		var err error
		release, err = proxied.awaitLoginSlot(t.Context())
		require.NoError(t, err)
		defer release()
	}
	_, err := direct.run(t.Context(), "true", nil)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = proxied.awaitLoginSlot(ctx)
	require.ErrorIs(t, err, context.Canceled)

	release()
	slotsInUse := 0
	input := readerFunc(func([]byte) (int, error) { // the script runs until this returns
		release, err := proxied.awaitLoginSlot(t.Context())
		if err == nil {
			slotsInUse = len(proxiedLogins)
			release()
		}
		return 0, io.EOF
	})
	_, err = proxied.run(t.Context(), "cat", input)
	require.NoError(t, err)
	require.Equal(t, maxProxiedLogins, slotsInUse, "a running script holds no slot")
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestOnlyLoginsThatTheJumpHostDroppedAreRetried(t *testing.T) {
	const closed = "Connection closed by UNKNOWN port 65535"
	for message, dropped := range map[string]bool{
		"kex_exchange_identification: Connection closed by remote host\n" + closed: true,
		closed: true,
		"Connection timed out during banner exchange": false,
		"pi@board: Permission denied (publickey).":    false,
	} {
		synctest.Test(t, func(t *testing.T) {
			m, attempts := new(Options).machineAt("board"), 0
			m.viaProxy.Store(true)
			err := m.retryDroppedLogin(t.Context(), func(context.Context) error {
				attempts++
				return errors.New(message)
			})
			require.Equal(t, dropped, attempts == 1+maxLoginRetries, message)
			require.Equal(t, dropped, strings.Contains(new(preflightCheck).loginProblem(m, err), "MaxStartups"), message)
		})
	}
}
