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
	// bannerTimeout is how long ssh waits for a server's first line. It does not limit the authentication.
	bannerTimeout = 10 * time.Second
	// shortBannerTimeout replaces bannerTimeout during a check. A command then fails within ten seconds, including the
	// three seconds in which it queries the cluster.
	shortBannerTimeout = 6 * time.Second
	// inspectTimeout bounds a login and its script. By default, sshd allows two minutes for the login.
	inspectTimeout = 3 * time.Minute
)

var errNoAnswer = errors.New("the machine did not answer in time (ConnectTimeout in your SSH configuration extends it)")

// withLoginTimeout calls f, whose scripts fail early if the SSH server is silent. A slow login or machine is allowed
// inspectTimeout.
func (s *shell) withLoginTimeout(ctx context.Context, f func(context.Context) error) error {
	if !s.loggedIn.Load() {
		settings, _ := s.settings(ctx) // the login reports a faulty configuration
		s.firstTimeout.Store(int64(firstTimeout(settings)))
	}
	ctx, cancel := context.WithTimeoutCause(ctx, s.connectTimeout()+inspectTimeout, errNoAnswer)
	defer cancel()
	switch err := f(ctx); {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil && offline.MatchString(err.Error()) && strings.Contains(err.Error(), "timed out"):
		return fmt.Errorf("%w: %s", errNoAnswer, strings.TrimPrefix(err.Error(), "ssh: "))
	default:
		return err
	}
}

// firstTimeout returns the ConnectTimeout of a check's login. With a proxy, it includes the login to the jump host.
func firstTimeout(settings map[string]string) time.Duration {
	minimum := shortBannerTimeout
	if proxied(settings) {
		minimum = bannerTimeout
	}
	seconds, _ := strconv.Atoi(settings["connecttimeout"]) // "none" by default
	return max(minimum, time.Duration(seconds)*time.Second)
}

// connectTimeout returns the ConnectTimeout of the next login.
func (s *shell) connectTimeout() time.Duration {
	first := time.Duration(s.firstTimeout.Load())
	if first == 0 || s.loggedIn.Load() {
		return max(first, bannerTimeout)
	}
	return first
}

// failedLogins maps destinations to a failedLogin. A resumed sweep identifies its machines just before it checks them,
// and must not wait twice.
var failedLogins sync.Map

type failedLogin struct {
	at  time.Time
	err error
}

// tryLogin calls f like withLoginTimeout. If a machine is unreachable, and a second attempt would take too long, it
// saves the error for the next check to report.
func (s *shell) tryLogin(ctx context.Context, f func(context.Context) error) {
	begun := time.Now()
	err := s.withLoginTimeout(ctx, f)
	if err != nil && offline.MatchString(err.Error()) && time.Since(begun) > shortBannerTimeout-routeTimeout {
		failedLogins.Store(s.destination, failedLogin{time.Now(), err})
	}
}

// recentFailure returns, once, the error with which tryLogin has just failed.
func (s *shell) recentFailure() error {
	value, _ := failedLogins.LoadAndDelete(s.destination)
	if failed, ok := value.(failedLogin); ok && time.Since(failed.at) < bannerTimeout {
		return failed.err
	}
	return nil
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
		remedy = "If the machine was reinstalled, remove the old key with the ssh-keygen -R command that \"ssh " +
			m.Destination + "\" prints, and log in once"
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
		return fmt.Sprintf("Check the address and that the machine is on; edgebft cluster member move corrects an "+
			"address. If the machine is lost, skip it: --exclude %d", m.Replica)
	}
	return c
}
