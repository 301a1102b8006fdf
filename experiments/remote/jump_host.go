// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"os"
	"regexp"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

const (
	// maxProxiedLogins is the number of logins that may be in progress through jump hosts and other proxies. By default,
	// sshd drops connections at random once ten logins are in progress (MaxStartups).
	maxProxiedLogins = 8
	// maxLoginRetries allows for a jump host that drops a login because of other users' logins.
	maxLoginRetries = 2
	loginRetryDelay = time.Second
)

// proxiedLogins is the semaphore for maxProxiedLogins. All proxies share it, because one jump host can have many names.
var proxiedLogins = make(chan struct{}, maxProxiedLogins)

// droppedLoginPattern matches ssh's messages for a proxy that has ended before the machine responded. With a shared
// connection, ssh discards the proxy's own messages, so these also appear if the jump host cannot reach the machine.
var droppedLoginPattern = regexp.MustCompile(`exchange_identification|Connection (closed|reset) by UNKNOWN`)

// awaitLoginSlot waits until the next script may connect. The caller must call release once the script has started or
// failed; further calls have no effect.
func (s *sshClient) awaitLoginSlot(ctx context.Context) (release func(), err error) {
	if _, err := os.Lstat(s.controlSocket); err == nil || !s.viaProxy.Load() { // a shared connection needs no login
		return func() {}, nil
	}
	select {
	case proxiedLogins <- struct{}{}:
		return sync.OnceFunc(func() { <-proxiedLogins }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// notifyingWriter discards its input, and calls the function for each write.
type notifyingWriter func()

func (notify notifyingWriter) Write(p []byte) (int, error) {
	notify()
	return len(p), nil
}

// wasDroppedByJumpHost reports whether a first login failed because the proxy closed the connection.
func (s *sshClient) wasDroppedByJumpHost(err error) bool {
	return err != nil && s.viaProxy.Load() && !s.loggedIn.Load() && droppedLoginPattern.MatchString(err.Error())
}

// retryDroppedLogin calls f, and repeats the call if the jump host dropped the login. No script has run in that case.
func (s *sshClient) retryDroppedLogin(ctx context.Context, f func(context.Context) error) error {
	for retries := 0; ; retries++ {
		err := f(ctx)
		if retries == maxLoginRetries || !s.wasDroppedByJumpHost(err) {
			return err
		}
		if ctxtime.Sleep(ctx, loginRetryDelay) != nil {
			return err
		}
	}
}
