// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"os"
	"regexp"
	"sync"
	"time"
)

const (
	// maxProxiedLogins is the number of logins that may be in progress through jump hosts and other proxies. By default,
	// sshd drops connections at random once ten logins are in progress (MaxStartups).
	maxProxiedLogins = 8
	// A login that a jump host has dropped, because of other users' logins, is retried maxLoginRetries times.
	maxLoginRetries = 3
	loginRetryDelay = time.Second
)

// proxiedLogins is the semaphore for maxProxiedLogins. All proxies share it, because one jump host can have many names.
var proxiedLogins = make(chan struct{}, maxProxiedLogins)

// droppedLoginPattern matches ssh's message for a connection that a server has closed. Behind a proxy, only the message
// about the jump host has an IP address; ssh prints UNKNOWN for the machine itself.
var droppedLoginPattern = regexp.MustCompile(`Connection (closed|reset) by [\d.:a-f]+(%\S+)? port`)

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

// wasDroppedByJumpHost reports whether a first login failed because the jump host closed the connection.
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
		select {
		case <-time.After(loginRetryDelay):
		case <-ctx.Done():
			return err
		}
	}
}
