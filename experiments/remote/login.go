// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// loginTimeout keeps a refusal within ten seconds, including the three in which a command queries the cluster.
	loginTimeout = 6 * time.Second
	// inspectTimeout applies after the login, so that a slow or busy machine is not refused.
	inspectTimeout = time.Minute
)

var errNoAnswer = errors.New("the machine did not answer in time (ConnectTimeout in your SSH configuration extends it)")

// promptly calls f with a context that ends after loginTimeout or inspectTimeout, or after a longer ConnectTimeout of
// the user.
func (s *shell) promptly(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(loginTimeout, func() {
		if sleep(ctx, s.connectTimeout(ctx)-loginTimeout); s.loggedIn.Load() {
			sleep(ctx, inspectTimeout)
		}
		cancel(errNoAnswer)
	}).Stop()
	err := f(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// silent maps destinations to the time at which tryLogin gave up. A resumed sweep identifies its machines just before
// it checks them, and must not wait twice.
var silent sync.Map

// tryLogin calls f like promptly, and leaves a timeout for the next check to report.
func (s *shell) tryLogin(ctx context.Context, f func(context.Context)) {
	if err := s.promptly(ctx, func(ctx context.Context) error {
		f(ctx)
		return ctx.Err()
	}); errors.Is(err, errNoAnswer) {
		silent.Store(s.destination, time.Now())
	}
}

// wasSilent reports, once, that tryLogin has just timed out.
func (s *shell) wasSilent() bool {
	at, ok := silent.LoadAndDelete(s.destination)
	return ok && time.Since(at.(time.Time)) < loginTimeout
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// connectTimeout returns the ConnectTimeout of the user's configuration, or 0.
func (s *shell) connectTimeout(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	settings, _ := s.settings(ctx)
	seconds, _ := strconv.Atoi(settings["connecttimeout"])
	return time.Duration(seconds) * time.Second
}

// loginProblem describes a failed login and its remedy in one line. OpenSSH does not translate its messages.
func (c *check) loginProblem(m *machine, err error) string {
	text := strings.Join(strings.Fields(strings.TrimPrefix(err.Error(), "ssh: ")), " ")
	remedy := "Check that this command works without a prompt: ssh " + m.Destination + " sh -c true"
	switch {
	case errors.Is(err, exec.ErrNotFound):
		remedy = "Install the OpenSSH client"
	case strings.Contains(text, "IDENTIFICATION HAS CHANGED") && strings.Contains(text, "verification failed"):
		text = "the host key has changed"
		remedy = "If the machine was reinstalled, remove the old key with ssh-keygen -R, as this command explains, " +
			"and log in once: ssh " + m.Destination
	case strings.Contains(text, "Host key verification failed"):
		remedy = "Log in once to verify and accept the host key: ssh " + m.Destination
	case offline.MatchString(text) && c.remedy != nil:
		remedy = c.remedy(m)
	case offline.MatchString(text):
		remedy = "Check the address and that the machine is on"
	case strings.Contains(text, "Permission denied"):
		remedy = "Check --user, and install your SSH key: ssh-copy-id " + m.Destination
	}
	return "ssh: " + strings.TrimSuffix(text, ".") + ". " + remedy
}

// inCluster adds the remedies for unreachable machines of a cluster.
func (c *check) inCluster() *check {
	c.remedy = func(m *machine) string {
		switch {
		case m.Follower != "":
			return "Check the address. To add a follower whose machine is off, omit --user and run " +
				"edgebft cluster deploy later"
		case m.joins:
			return "Check the address and that the machine is on"
		}
		return fmt.Sprintf("Check the address; edgebft cluster member move corrects it. "+
			"If the machine is lost, skip it: --exclude %d", m.Replica)
	}
	return c
}
