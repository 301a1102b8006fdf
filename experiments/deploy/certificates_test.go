// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
)

// A certificate is due when two thirds of the time since its issue are over, however long ago the cluster began.
func TestRenewalDue(t *testing.T) {
	const day = 24 * time.Hour
	origin := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		name       string
		issued     time.Duration // time of issue, relative to the cluster's creation
		validity   time.Duration // validity period of this certificate
		lifetime   time.Duration // lifetime of new certificates
		after, due time.Duration // since the issue
	}{
		{"new cluster", 0, year, year, 243 * day, 244 * day},
		{"fourth year", 3 * year, year, year, 243 * day, 244 * day},
		{"authority", 0, 5 * year, 5 * year, 1216 * day, 1217 * day},
		{"earlier release", 0, 10 * year, year, 3528 * day, 3529 * day},
		{"already over", 0, year, year, 0, 400 * day},
	} {
		x := &x509.Certificate{NotBefore: notBefore(origin), NotAfter: origin.Add(tc.issued + tc.validity)}
		require.False(t, isRenewalDue(x, origin.Add(tc.issued+tc.after), tc.lifetime), tc.name)
		require.True(t, isRenewalDue(x, origin.Add(tc.issued+tc.due), tc.lifetime), tc.name)
	}
}

func (c *Cluster) readCertificates(t testing.TB, good Lifetimes) *Certificates {
	s, err := c.Certificates(context.Background(), time.Now(), good)
	require.NoError(t, err)
	return s
}

// Renewal replaces only the certificates that are due, backdates them to the cluster's creation, and preserves keys and
// file modes.
func TestRenewFiles(t *testing.T) {
	c := newCluster(t, "never")
	read := func(i int) string {
		data, err := os.ReadFile(filepath.Join(c.Path(ReplicaName(i)), node.TLSFile))
		require.NoError(t, err)
		return string(data)
	}
	before := []string{read(0), read(1)}
	s := c.readCertificates(t, Lifetimes{})
	require.Zero(t, s.Due())
	require.NoError(t, s.Renew(false))
	require.Equal(t, before, []string{read(0), read(1)})

	require.NoError(t, os.Remove(filepath.Join(c.Path(ReplicaName(1)), node.TLSFile)))
	s = c.readCertificates(t, Lifetimes{})
	require.Equal(t, 1, s.Due())
	require.NoError(t, s.Renew(false))
	require.Equal(t, before[0], read(0))
	require.NotEqual(t, before[1], read(1))
	info, err := os.Stat(filepath.Join(c.Path(ReplicaName(1)), node.TLSFile))
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o644), info.Mode().Perm())
	list, err := node.ReadCertificates(filepath.Join(c.Path(ReplicaName(1)), node.TLSFile))
	require.NoError(t, err)
	require.True(t, list[0].NotBefore.Before(time.Unix(0, c.Origin)))

	require.NoError(t, os.Rename(c.Path(node.CAKeyFile), c.Path("elsewhere")))
	s = c.readCertificates(t, Lifetimes{})
	require.ErrorContains(t, s.Renew(true), node.CAKeyFile)
	_, err = s.AddAuthority()
	require.Equal(t, exit.Usage, exit.Code(err))
}

func TestCertificatesAreNotIssuedWithAnOldClock(t *testing.T) {
	c := newCluster(t, "never")
	for _, now := range []time.Time{time.Unix(60, 0), time.Now().Add(-year)} {
		s, err := c.Certificates(t.Context(), now, Lifetimes{})
		require.NoError(t, err)
		_, authority := s.AddAuthority()
		_, member := c.Enrol([]string{""}, now)
		_, key := c.NewKey(0, now)
		for _, err := range []error{s.Renew(true), authority, member, key} {
			require.ErrorContains(t, err, "set the clock")
		}
		require.Zero(t, c.readCertificates(t, Lifetimes{}).Due())
	}
	dir := filepath.Join(t.TempDir(), "new")
	require.ErrorContains(t, Init(dir, InitOptions{Scenario: c.Resolved(), Host: "127.0.0.1", Now: time.Unix(60, 0)}), "set the clock")
	require.NoDirExists(t, dir)
}

// Each of the three steps of a CA rotation can be repeated, even after a crash between the first step's two writes.
func TestAuthorityFiles(t *testing.T) {
	c := newCluster(t, "never")
	key, err := os.ReadFile(c.Path(node.CAKeyFile))
	require.NoError(t, err)
	first := c.readCertificates(t, Lifetimes{}).Authorities[0].cert
	added, err := c.readCertificates(t, Lifetimes{}).AddAuthority()
	require.NoError(t, err)
	require.True(t, added)
	require.NoError(t, wal.ReplaceFile(c.Path(node.CAKeyFile), string(key))) // simulates the crash
	require.Zero(t, c.readCertificates(t, Lifetimes{}).Due(), "the old authority still issues")
	for i, want := range []bool{true, false} {
		added, err = c.readCertificates(t, Lifetimes{}).AddAuthority()
		require.NoError(t, err)
		require.Equal(t, want, added, i)
	}
	s := c.readCertificates(t, Lifetimes{})
	require.Len(t, s.Authorities, 2)
	require.True(t, first.Equal(s.Authorities[0].cert), "earlier releases read only the first CA")
	require.Equal(t, len(c.Replicas)+len(c.Clients)+len(c.Operators)+len(c.Backups), s.Due())
	_, err = s.Retire()
	require.ErrorContains(t, err, "depends on an old CA")
	require.NoError(t, s.Renew(false))
	for _, want := range []int{1, 0} {
		gone, err := c.readCertificates(t, Lifetimes{}).Retire()
		require.NoError(t, err)
		require.Equal(t, want, gone)
	}
	require.Zero(t, c.readCertificates(t, Lifetimes{}).Due())
}

// reconnect breaks a replica's connections under load, so that both sides verify certificates again. It waits until the
// replica has executed the requests ordered in the meantime.
func (c *Cluster) reconnect(t testing.TB, l *counterLoad, replica int) {
	others := slices.DeleteFunc([]string{"0", "1", "2", "3"}, func(x string) bool { return x == strconv.Itoa(replica) })
	_, err := c.NetworkFault(context.Background(), Partition, []string{strings.Join(others, ",") + "|" + strconv.Itoa(replica)})
	require.NoError(t, err)
	l.awaitAcks(t, l.acked.Load()+50)
	heights := func() (own, most uint64) {
		list, err := c.Status(context.Background())
		require.NoError(t, err)
		for _, st := range list {
			most = max(most, st.Said.Height)
		}
		return list[replica].Said.Height, most
	}
	_, want := heights()
	_, err = c.NetworkFault(context.Background(), Heal, nil)
	require.NoError(t, err)
	testenv.Eventually(t, fmt.Sprintf("replica %d has executed more than %d requests", replica, want), func() bool {
		own, _ := heights()
		return own > want
	})
}

// Under load, all certificates are renewed as they expire, and then the CA is replaced. No process restarts, and every
// request is answered.
func TestCertificatesUnderLoad(t *testing.T) {
	testenv.Campaign(t)
	c := newCluster(t, "never", "clients=4")
	c.requireUp(t, buildDaemon(t))
	before, err := c.Status(context.Background())
	require.NoError(t, err)
	l := c.startCounterLoad(t, 1<<40)
	l.awaitAcks(t, 100)
	step := func(good Lifetimes, f func(*Certificates)) {
		s := c.readCertificates(t, good)
		f(s)
		require.NoError(t, s.Tell(context.Background()))
		l.awaitAcks(t, l.acked.Load()+50)
	}
	renew := func(s *Certificates) { require.NoError(t, s.Renew(true)) }
	var ends time.Time
	step(Lifetimes{Node: 10 * time.Second}, func(s *Certificates) {
		renew(s)
		ends = s.Nodes[0].Ends
	})
	step(Lifetimes{}, renew)
	for time.Now().Before(ends) {
		l.awaitAcks(t, l.acked.Load()+1)
	}
	c.reconnect(t, l, 3)

	step(Lifetimes{}, func(s *Certificates) {
		added, err := s.AddAuthority()
		require.NoError(t, err)
		require.True(t, added)
	})
	step(Lifetimes{}, func(s *Certificates) { require.NoError(t, s.Renew(false)) })
	c.reconnect(t, l, 2)
	step(Lifetimes{}, func(s *Certificates) {
		gone, err := s.Retire()
		require.NoError(t, err)
		require.Equal(t, 1, gone)
	})
	c.reconnect(t, l, 1)

	c.stopAfterCheckpoint(t, l)
	require.Empty(t, l.wrongResults)
	c.requireAgreement(t)
	after, err := c.Status(context.Background())
	require.NoError(t, err)
	for i := range before {
		require.Equal(t, before[i].PID, after[i].PID)
	}
}

// logBuffer is a log that a test reads.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (h *logBuffer) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.text.Write(b)
}

func (h *logBuffer) await(t testing.TB, text string) {
	testenv.Eventually(t, "the log contains: "+text, func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return strings.Contains(h.text.String(), text)
	})
}

// Invalid files are rejected and logged, and the old certificates stay in use.
func TestInvalidCertificateFilesAreRejected(t *testing.T) {
	c, other := newCluster(t, "never"), newCluster(t, "never")
	n, err := node.LoadNode(filepath.Join(c.Path(ReplicaName(0)), node.NodeFile))
	require.NoError(t, err)
	identity, err := n.Identity()
	require.NoError(t, err)
	x, err := node.NewSystem(c.Cluster, c.Resolved())
	require.NoError(t, err)
	log := new(logBuffer)
	cfg := nettcp.Config{Directory: x.Directory, Identity: identity, Table: x.Table, Logger: slog.New(slog.NewTextHandler(log, nil))}
	c.Judge(&cfg, n)
	require.Equal(t, c.Origin, cfg.Since.UnixNano(), "test binaries have no build date")
	h, err := nettcp.New(cfg)
	require.NoError(t, err)
	own, authorities := h.Certificates()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	look := make(chan os.Signal)
	go node.KeepCertificates(ctx, c.Cluster, n, h, cfg.Logger, look)
	foreign, err := os.ReadFile(other.AuthorityFile())
	require.NoError(t, err)
	certificate, err := os.ReadFile(filepath.Join(other.Path(ReplicaName(0)), node.TLSFile))
	require.NoError(t, err)
	for _, tc := range []struct{ path, text, want string }{
		{c.AuthorityFile(), "half a fi", "contains no certificate"},
		{c.AuthorityFile(), string(foreign), "peers would reject the certificate"},
		{n.CertificateFile(), string(certificate), "does not match the key of replica 0"},
	} {
		good, err := os.ReadFile(tc.path)
		require.NoError(t, err)
		require.NoError(t, wal.ReplaceFile(tc.path, tc.text))
		look <- os.Interrupt
		log.await(t, tc.want)
		nowOwn, now := h.Certificates()
		require.True(t, own.Equal(nowOwn))
		require.Equal(t, authorities, now)
		require.NoError(t, wal.ReplaceFile(tc.path, string(good)))
	}
	s := c.readCertificates(t, Lifetimes{Node: time.Hour})
	require.NoError(t, s.Renew(true))
	look <- os.Interrupt
	log.await(t, "new certificates are in use")
	log.await(t, "expires soon")
}
